// The parts of a preview that the page loads after its first paint.

export { default as PrintButton } from './PrintButton.svelte';
export { default as Reader } from './Reader.svelte';
