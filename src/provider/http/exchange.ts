/** An HTTP request together with what its handler needs. */
import type { Journal } from '../../services/ports.ts';
import type { Views } from '../dialect/views.ts';
import type { Engine } from '../engine/engine.ts';
import type { Dispatcher } from '../engine/messages.ts';
import type { Health } from './health.ts';

/** What the HTTP API runs on. */
export interface Api {
  readonly engine: Engine;
  readonly dispatcher: Dispatcher;
  readonly health: Health;
  readonly journal: Journal;
}

export interface Exchange extends Api {
  readonly request: Request;
  readonly views: Views;
  /** The variable part of the path, decoded. */
  readonly name: string;
}
