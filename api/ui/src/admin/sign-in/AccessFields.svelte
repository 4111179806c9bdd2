<script lang="ts">
  import { t } from '../../language/language';
  import Checkbox from '../../ui/Checkbox.svelte';
  import IconButton from '../../ui/IconButton.svelte';
  import TextField from '../../ui/TextField.svelte';
  import type { Settings } from './connectors';
  import LinesField from './LinesField.svelte';

  interface Props {
    isProvider: boolean;
    hasDirectory: boolean;
    settings: Settings;
  }
  let { isProvider, hasDirectory, settings = $bindable() }: Props = $props();

  const blank = () => ({ Group: '', Role: '' });
</script>

{#if !hasDirectory}
  <div class="two">
    <LinesField
      label={t`Groups that can sign in`}
      hint={t`One per line. If empty, everybody can.`}
      bind:value={settings.AllowedGroups}
    />
    <LinesField
      label={t`Groups of administrators`}
      hint={t`If empty, you appoint them under People.`}
      bind:value={settings.AdminGroups}
    />
  </div>
{/if}
{#if isProvider}
  <LinesField
    label={t`Email domains that can sign in`}
    hint={t`Needed for public providers such as Google.`}
    bind:value={settings.AllowedDomains}
  />
{/if}
{#if !hasDirectory}
  <Checkbox
    label={t`Every group becomes a role`}
    bind:checked={() => !settings.Roles, (all) => (settings.Roles = all ? null : [blank()])}
  />
{/if}
{#if settings.Roles && !hasDirectory}
  {#each settings.Roles as mapping, index (mapping)}
    <div class="mapping">
      <TextField label={t`Group`} required bind:value={mapping.Group} />
      <TextField label={t`Role`} placeholder={t`Same name`} bind:value={mapping.Role} />
      <IconButton icon="close" label={t`Remove`} onclick={() => settings.Roles?.splice(index, 1)} />
    </div>
  {/each}
  <div>
    <button class="btn btn-s" type="button" onclick={() => settings.Roles?.push(blank())}>
      {t`Add a group`}
    </button>
  </div>
{/if}

<style>
  .mapping {
    display: grid;
    grid-template-columns: repeat(2, minmax(0, 1fr)) auto;
    gap: var(--s2);
    align-items: end;
  }
</style>
