/** The `cotal session` whose application has started this server. Such a server always has `--confirm explicit`. */
export interface Session {
  /** Of its agent. */
  readonly name: string;
  /** Whether a post starts a turn while the application is idle. */
  readonly isWoken: boolean;
}
