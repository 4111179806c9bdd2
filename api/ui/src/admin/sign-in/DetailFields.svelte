<!-- The settings that most connectors leave as they are. Placeholders show the server's defaults. -->
<script lang="ts">
  import { t } from '../../language/language';
  import Checkbox from '../../ui/Checkbox.svelte';
  import Field from '../../ui/Field.svelte';
  import TextField from '../../ui/TextField.svelte';
  import type { Settings } from './connectors';

  interface Props {
    kind: string;
    hasDirectory: boolean;
    settings: Settings;
  }
  let { kind, hasDirectory, settings = $bindable() }: Props = $props();

  const texts = $derived(
    kind === 'oidc'
      ? ([
          ['LoginField', t`Username from`, 'preferred_username'],
          ['NameField', t`Name from`, 'name'],
          ['EmailField', t`Email from`, 'email'],
          ['GroupsClaim', t`Groups from`, 'groups'],
        ] as const)
      : ([
          ['LoginField', t`Username from`, kind === 'ldap' ? 'uid' : 'sAMAccountName'],
          ['NameField', t`Name from`, 'displayName'],
          ['EmailField', t`Email from`, 'mail'],
          ['IdAttribute', t`Permanent ID from`, kind === 'ldap' ? 'entryUUID' : 'objectGUID'],
          ['UserFilter', t`Filter for users`, t`Automatic`],
          ['GroupFilter', t`Filter for groups`, t`Automatic`],
          ['GroupBaseDn', t`Base DN of groups`, settings.BaseDn],
        ] as const),
  );
  const numbers = $derived(
    kind === 'oidc'
      ? ([
          ['TokenDays', t`Days of absence until tokens stop`, '30'],
          ['LeaverDays', t`Days of absence until disabled`, '90'],
        ] as const)
      : ([['SyncMinutes', t`Synchronise every (minutes)`, '10']] as const),
  );
</script>

<Field label={t`Certificate of a private authority (PEM)`}>
  <textarea class="input mono" rows="2" bind:value={settings.Authority}></textarea>
</Field>
{#if !hasDirectory}
  <div class="two">
    {#each texts as [field, label, placeholder] (field)}
      <TextField {label} {placeholder} bind:value={settings[field]} />
    {/each}
    {#each numbers as [field, label, placeholder] (field)}
      <TextField
        {label}
        {placeholder}
        type="number"
        min="0"
        hint={t`0 means never.`}
        bind:value={settings[field]}
      />
    {/each}
  </div>
{/if}
{#if kind === 'oidc'}
  <TextField label={t`Scopes`} placeholder={t`Automatic`} bind:value={settings.Scopes} />
{:else}
  <Checkbox
    label={t`Create accounts only at the first sign-in`}
    bind:checked={() => !!settings.CreateAtSignIn, (is) => (settings.CreateAtSignIn = is)}
  />
  <Checkbox
    label={t`No TLS (only for localhost)`}
    bind:checked={() => !!settings.WithoutTls, (is) => (settings.WithoutTls = is)}
  />
{/if}
