// Resumes a share on the items that have replaced its own, after showing which they are.

import { post } from '../core/api';
import { changed } from '../core/changes.svelte';
import { openDialog, toast } from '../core/overlays.svelte';
import { t } from '../language/language';
import Confirm from '../ui/Confirm.svelte';
import type { Cell, Link } from './shares';

export function resume({ Uuid, Label, Resumable = [] }: Cell | Link) {
  const paths = Resumable.map(({ Path }) => Path).join(', ');
  const NodeUuids = Resumable.map((item) => item.Uuid);
  openDialog(Confirm, {
    title: t`Resume “${Label}”?`,
    text: t`The shared item was replaced or moved. Everyone who had access gets what is now at ${paths}, without its earlier versions.`,
    action: t`Resume`,
    async onsubmit() {
      await post('/a/skep/share/resume', { Uuid, NodeUuids });
      changed();
      toast(t`“${Label}” is shared again`);
    },
  });
}
