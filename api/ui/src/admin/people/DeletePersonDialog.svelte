<script lang="ts">
  import { partyOf, userPath, type Party, type User } from '../../people/contacts';
  import PartyPicker from '../../people/PartyPicker.svelte';
  import Outcome from '../../ui/Outcome.svelte';
  import ChangeDialog from '../ChangeDialog.svelte';

  let { user, onclose }: { user: User; onclose: () => void } = $props();

  let heir = $state.raw<Party>();
  const choice = $derived(heir ? `heir=${encodeURIComponent(heir.Login!)}` : 'shares=end');
</script>

<ChangeDialog
  title="Delete {partyOf(user).Label}?"
  action="Delete account"
  danger
  confirmation={user.Login}
  calls={[['DELETE', `${userPath(user.Login)}?${choice}`]]}
  {onclose}
>
  <PartyPicker
    label="Hand everything over to…"
    onlyPeople
    except={[user.Uuid]}
    onpick={(party) => (heir = party)}
  />
  <Outcome icon="warn">
    {#if heir}<b class="strong">{heir.Label} takes over</b> their personal files, cells, public links,
      teams and external contacts.
    {:else}<b class="strong">Their cells and public links stop working.</b> Their files stay in the datasource.{/if}
  </Outcome>
</ChangeDialog>
