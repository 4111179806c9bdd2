/** The side panel stays open from folder to folder. An empty `tab` closes it. */
export const panel = $state({
  tab: '',
  toggle() {
    panel.tab = panel.tab ? '' : 'details';
  },
});
