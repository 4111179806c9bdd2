import type { MenuEntry } from '../core/overlays.svelte';
import { openDialog } from '../core/overlays.svelte';
import { t } from '../language/language';
import type { Call } from './calls';
import ChangeDialog from './ChangeDialog.svelte';

interface Change {
  label: string;
  icon?: string;
  name: string;
  text: string;
  call: Call;
  check?: () => Promise<void>;
  command?: string;
  confirmation?: string;
}

/** Returns a menu entry that asks before it takes something away. */
export const asking = ({ label, icon = 'bin', name, call, ...rest }: Change): MenuEntry => ({
  label,
  icon,
  danger: true,
  run: () =>
    openDialog(ChangeDialog, {
      title: `${label}: ${name}`,
      action: label,
      danger: true,
      calls: [call],
      ...rest,
    }),
});

export const editing = (run: () => void): MenuEntry => ({ label: t`Edit`, icon: 'edit', run });
