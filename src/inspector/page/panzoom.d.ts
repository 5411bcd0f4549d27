/** The type of the library that the inspector serves as `panzoom.js`. */
import type { PanzoomGlobalOptions, PanzoomObject } from '@panzoom/panzoom';

export default function Panzoom(element: HTMLElement, options: PanzoomGlobalOptions): PanzoomObject;
