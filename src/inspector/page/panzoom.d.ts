/** The inspector serves the library under this name. */
export { default } from '@panzoom/panzoom';
