<script lang="ts">
  import { get } from '../core/api';
  import { liveResource } from '../core/changes.svelte';
  import { openDialog } from '../core/overlays.svelte';
  import { preferences } from '../core/preferences.svelte';
  import { session } from '../core/session.svelte';
  import { language, LANGUAGES, setLanguage, t } from '../language/language';
  import { partyOf, userPath, type User } from '../people/contacts';
  import Avatar from '../ui/Avatar.svelte';
  import Loaded from '../ui/Loaded.svelte';
  import SelectField from '../ui/SelectField.svelte';
  import ConfirmEmailDialog from './ConfirmEmailDialog.svelte';
  import ProfileDialog from './ProfileDialog.svelte';

  const languages = Object.fromEntries(
    [...LANGUAGES, language].map((tag) => [
      tag,
      new Intl.DisplayNames(tag, { type: 'language' }).of(tag)!,
    ]),
  );
  const account = liveResource((signal) => get<User>(userPath(session.user.login), { signal }));
</script>

<section class="section form-width">
  <Loaded resource={account}>
    {#snippet children(user)}
      <div class="line wrap">
        <Avatar name={partyOf(user).Label} size="xl" />
        <div class="grow anywhere">
          <h2>{partyOf(user).Label}</h2>
          <p class="soft">{user.Login} · {user.Attributes.email || t`no email address`}</p>
        </div>
        {#if user.Attributes['skep:email_unconfirmed']}
          <button class="btn" onclick={() => openDialog(ConfirmEmailDialog, { user })}>
            {t`Confirm address`}
          </button>
        {/if}
        <button class="btn" onclick={() => openDialog(ProfileDialog, { user })}>
          {t`Edit profile`}
        </button>
      </div>
    {/snippet}
  </Loaded>
</section>
<section class="section form-width">
  <h2>{t`Appearance in this browser`}</h2>
  <div class="two">
    <SelectField label={t`Language`} options={languages} bind:value={() => language, setLanguage} />
    <SelectField
      label={t`Theme`}
      options={{ system: t`Like the system`, light: t`Light`, dark: t`Dark` }}
      bind:value={preferences.theme}
    />
    <SelectField
      label={t`Density`}
      options={{
        auto: t`Automatic`,
        comfortable: t`Comfortable`,
        compact: t`Compact`,
        touch: t`Touch`,
      }}
      bind:value={preferences.density}
    />
  </div>
</section>
