export default {
  compilerOptions: {
    runes: true,
    // The props of a dialog never change, so it may copy them into the state of its form.
    warningFilter: ({ code, filename }) =>
      code !== 'state_referenced_locally' || !filename?.endsWith('Dialog.svelte'),
  },
};
