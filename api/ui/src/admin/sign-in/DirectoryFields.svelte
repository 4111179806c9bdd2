<!-- Lets a provider sign in the accounts of a directory. -->
<script lang="ts">
  import { t } from '../../language/language';
  import SelectField from '../../ui/SelectField.svelte';
  import TextField from '../../ui/TextField.svelte';
  import { labelOf, type Connector, type Settings } from './connectors';

  let { directories, settings = $bindable() }: { directories: Connector[]; settings: Settings } =
    $props();

  const options = $derived({
    '': t`This provider`,
    // The stored directory may have been deleted.
    ...(settings.Directory ? { [settings.Directory]: settings.Directory } : {}),
    ...Object.fromEntries(directories.map((it) => [it.Name, labelOf(it)])),
  });
</script>

{#if directories.length || settings.Directory}
  <SelectField
    label={t`Accounts and groups from`}
    hint={settings.Directory &&
      t`Everybody whom this directory admits can sign in, with its roles.`}
    {options}
    bind:value={() => settings.Directory ?? '', (name) => (settings.Directory = name)}
  />
{/if}
{#if settings.Directory}
  <div class="two">
    <TextField
      label={t`Claim to match`}
      hint={t`People must not be able to edit it.`}
      required
      bind:value={settings.DirectoryClaim}
    />
    <TextField
      label={t`Attribute to match`}
      placeholder={t`Permanent ID`}
      bind:value={settings.DirectoryAttribute}
    />
  </div>
{/if}
