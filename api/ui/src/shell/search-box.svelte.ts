/** The text in the header's search box. It filters the open folder until Enter is pressed. */
export const searchBox = $state({ text: '' });
