// The parts that the file screens load on demand. One file compresses better than several.

export { default as FieldFilters } from './FieldFilters.svelte';
export { default as ItemFields } from './ItemFields.svelte';
export { searchByFields } from './search';
