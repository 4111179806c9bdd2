<!-- Asks an administrator who has no email address for one. The first one begins without. -->
<script lang="ts">
  import { liveResource } from '../../core/changes.svelte';
  import { openDialog } from '../../core/overlays.svelte';
  import { t } from '../../language/language';
  import ProfileDialog from '../../settings/ProfileDialog.svelte';
  import Icon from '../../ui/Icon.svelte';
  import { lacksAddress, readOwnAccount } from '../people/accounts';

  const account = liveResource(readOwnAccount);
  const user = $derived(account.value);
</script>

{#if user && lacksAddress(user)}
  <div class="note is-warn">
    <Icon name="mail" />
    <span class="grow">
      {t`Your account has no email address, so warnings about mass deletions don’t reach you.`}
    </span>
    <button class="btn btn-s" type="button" onclick={() => openDialog(ProfileDialog, { user })}>
      {t`Add address`}
    </button>
  </div>
{/if}
