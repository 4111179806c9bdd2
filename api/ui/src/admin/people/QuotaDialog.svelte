<script lang="ts">
  import { untrack } from 'svelte';
  import { t } from '../../language/language';
  import { partyOf, userPath, type User } from '../../people/contacts';
  import AmountField from '../../ui/AmountField.svelte';
  import ChangeDialog from '../ChangeDialog.svelte';

  let { user, onclose }: { user: User; onclose: () => void } = $props();

  let quota = $state(untrack(() => Number(user.Attributes['skep:quota_bytes'] ?? 0)));
  const body = $derived({ Uuid: user.Uuid, Attributes: { 'skep:quota_bytes': String(quota) } });
</script>

<ChangeDialog
  title={partyOf(user).Label}
  action={t`Save quota`}
  text={t`The quota limits each of their personal folders. Lowering it deletes nothing.`}
  calls={[['PUT', userPath(user.Login), body]]}
  values={body}
  {onclose}
>
  <AmountField label={t`Quota`} unit="GB" bind:value={quota} />
</ChangeDialog>
