/** Shows a dialog while it is mounted, and then returns the focus to where it was. */
export function modal(dialog: HTMLDialogElement) {
  const opener = document.activeElement as HTMLElement | null;
  dialog.showModal();
  dialog.querySelector<HTMLElement>(':is(input, select, textarea, [type=submit]):enabled')?.focus();
  return () => queueMicrotask(() => opener?.focus());
}
