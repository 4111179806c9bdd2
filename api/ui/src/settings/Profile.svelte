<script lang="ts">
  import { get } from '../core/api';
  import { liveResource } from '../core/changes.svelte';
  import { openDialog } from '../core/overlays.svelte';
  import { preferences } from '../core/preferences.svelte';
  import { session } from '../core/session.svelte';
  import { partyOf, userPath, type User } from '../people/contacts';
  import Avatar from '../ui/Avatar.svelte';
  import Loaded from '../ui/Loaded.svelte';
  import SelectField from '../ui/SelectField.svelte';
  import ProfileDialog from './ProfileDialog.svelte';

  const account = liveResource((signal) => get<User>(userPath(session.user.login), { signal }));
</script>

<section class="section form-width">
  <Loaded resource={account}>
    {#snippet children(user)}
      <div class="line wrap">
        <Avatar name={partyOf(user).Label} size="xl" />
        <div class="grow anywhere">
          <h2>{partyOf(user).Label}</h2>
          <p class="soft">{user.Login} · {user.Attributes.email || 'no email address'}</p>
        </div>
        <button class="btn" onclick={() => openDialog(ProfileDialog, { user })}>
          Edit profile
        </button>
      </div>
    {/snippet}
  </Loaded>
</section>
<section class="section form-width">
  <h2>Appearance in this browser</h2>
  <div class="two">
    <SelectField
      label="Theme"
      options={{ system: 'Like the system', light: 'Light', dark: 'Dark' }}
      bind:value={preferences.theme}
    />
    <SelectField
      label="Density"
      options={{
        auto: 'Automatic',
        comfortable: 'Comfortable',
        compact: 'Compact',
        touch: 'Touch',
      }}
      bind:value={preferences.density}
    />
  </div>
</section>
