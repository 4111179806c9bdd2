<script lang="ts">
  import { t } from '../../language/language';
  import { partyOf, userPath, type Party, type User } from '../../people/contacts';
  import PartyPicker from '../../people/PartyPicker.svelte';
  import Checkbox from '../../ui/Checkbox.svelte';
  import Outcome from '../../ui/Outcome.svelte';
  import ChangeDialog from '../ChangeDialog.svelte';

  let { user, onclose }: { user: User; onclose: () => void } = $props();

  let heir = $state.raw<Party>();
  let keepsLinks = $state(false);
  const choice = $derived(
    heir ? `heir=${encodeURIComponent(heir.Login!)}&keep_links=${keepsLinks}` : 'shares=end',
  );
</script>

<ChangeDialog
  title={t`Delete ${partyOf(user).Label}?`}
  action={t`Delete account`}
  danger
  confirmation={user.Login}
  calls={[['DELETE', `${userPath(user.Login)}?${choice}`]]}
  {onclose}
>
  <PartyPicker
    label={t`Hand everything over to…`}
    onlyPeople
    except={[user.Uuid]}
    onpick={(party) => (heir = party)}
  />
  {#if heir}<Checkbox label={t`Keep their public links working`} bind:checked={keepsLinks} />{/if}
  <Outcome icon="warn">
    {#if heir}<b class="strong">{t`${heir.Label} takes over`}</b>
      {t`their personal files, cells, teams and external contacts.`}
      {t`A cell or public link expires if ${partyOf(user).Label} had less than full access to the workspace that it was shared from.`}
      {#if !keepsLinks}{t`Their public links stop working.`}{/if}
      {t`A cell or public link also expires if one of its items has left their personal files.`}
      {t`${heir.Label} can open them again by changing the expiry date.`}
    {:else}<b class="strong">{t`Their cells and public links stop working.`}</b>
      {t`Their files stay in the datasource.`}{/if}
    {t`Their external contacts need a new invitation or password to sign in.`}
  </Outcome>
</ChangeDialog>
