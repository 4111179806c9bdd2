<!-- Hands over the personal files of a deleted person, in all workspaces. -->
<script lang="ts">
  import { t } from '../../language/language';
  import type { Party } from '../../people/contacts';
  import Outcome from '../../ui/Outcome.svelte';
  import { send, skep, type Call } from '../calls';
  import ChangeDialog from '../ChangeDialog.svelte';
  import HeirField from './HeirField.svelte';
  import { handOverPath, reportHandOver, type Fates } from './leaving';

  let { id, size, onclose }: { id: string; size: string; onclose: () => void } = $props();

  let heir = $state.raw<Party>();
  const calls: Call[] = $derived([['POST', handOverPath(id), { Heir: heir?.Login }]]);

  async function onsubmit() {
    const title = t`${heir!.Label} has taken over the files`;
    const answer = await send<Fates>(calls);
    onclose();
    reportHandOver(title, answer);
    return false;
  }
</script>

<ChangeDialog
  title={t`Who gets these files?`}
  subtitle={size}
  action={t`Hand over`}
  disabled={!heir}
  {calls}
  command={skep('user', 'hand-over', id, '--heir', heir?.Login ?? 'LOGIN', '--yes')}
  {onsubmit}
  values={[heir]}
  {onclose}
>
  <HeirField leaverId={id} bind:heir />
  {#if heir}<Outcome>
      {t`${heir.Label} gets them as the folder “${`Files of ${id}`}”.`}
    </Outcome>{/if}
</ChangeDialog>
