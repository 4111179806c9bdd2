<script lang="ts">
  import { get, put } from '../core/api';
  import { liveResource } from '../core/changes.svelte';
  import { openDialog, report } from '../core/overlays.svelte';
  import { preferences } from '../core/preferences.svelte';
  import { session } from '../core/session.svelte';
  import { remember } from '../core/storage';
  import { setLanguage, t } from '../language/language';
  import { LANGUAGE_ATTRIBUTE, partyOf, userPath, type User } from '../people/contacts';
  import Avatar from '../ui/Avatar.svelte';
  import LanguageField from '../ui/LanguageField.svelte';
  import Loaded from '../ui/Loaded.svelte';
  import SelectField from '../ui/SelectField.svelte';
  import ConfirmEmailDialog from './ConfirmEmailDialog.svelte';
  import ProfileDialog from './ProfileDialog.svelte';

  const account = liveResource((signal) => get<User>(userPath(session.user.login), { signal }));

  async function chooseLanguage(tag: string) {
    const was = session.language;
    session.language = tag;
    try {
      await put(userPath(session.user.login), { Attributes: { [LANGUAGE_ATTRIBUTE]: tag } });
    } catch (error) {
      session.language = was;
      throw error;
    }
    remember('language', '');
    setLanguage(tag, session.organisation.language);
  }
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
  <div class="two">
    <LanguageField
      label={t`Language`}
      none={t`Automatic`}
      bind:value={
        () => session.language, (tag) => void report(t`That didn't work`, () => chooseLanguage(tag))
      }
    />
  </div>
</section>
<section class="section form-width">
  <h2>{t`Appearance in this browser`}</h2>
  <div class="two">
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
