<script lang="ts">
  import { query } from '../../core/api';
  import type { Schema } from '../../core/schema';
  import AmountField from '../../ui/AmountField.svelte';
  import Checkbox from '../../ui/Checkbox.svelte';
  import Outcome from '../../ui/Outcome.svelte';
  import SelectField from '../../ui/SelectField.svelte';
  import TextField from '../../ui/TextField.svelte';
  import { send, type Call } from '../calls';
  import ChangeDialog from '../ChangeDialog.svelte';
  import { ACCESS, settingsOf, workspacePath, type Workspace } from './workspaces';

  interface Props {
    workspace?: Workspace;
    datasources: string[];
    onclose: () => void;
  }
  let { workspace, datasources, onclose }: Props = $props();

  const texts = $state({
    Label: workspace?.Label ?? '',
    Description: workspace?.Description ?? '',
  });
  const settings = $state(settingsOf(workspace));
  const roots = $state([{ datasource: datasources[0], folder: '' }]);
  let mayOverlap = $state(false);
  let slug = $derived(
    workspace?.Slug ?? (texts.Label.toLowerCase().match(/[a-z0-9]+/g) ?? []).join('-'),
  );

  const place = $derived({
    AllowOverlap: mayOverlap,
    RootNodes: Object.fromEntries(
      roots.map((root, index) => [index, { Path: `${root.datasource}/${root.folder || slug}` }]),
    ),
  });
  const calls = $derived<Call[]>([
    [
      'PUT',
      workspacePath(slug),
      { ...texts, Attributes: JSON.stringify(settings), ...(!workspace && place) },
    ],
  ]);

  async function onsubmit() {
    // The call that creates a workspace would also overwrite one.
    const { Workspaces } = await query<Schema<'restWorkspaceCollection'>>('/a/workspace', {});
    if (!workspace && Workspaces.some(({ Slug }) => Slug === slug))
      throw new Error(`There is already a workspace at ${slug}`);
    await send(calls);
  }
</script>

<ChangeDialog
  title={workspace?.Label ?? 'New workspace'}
  action={workspace ? 'Save workspace' : 'Create workspace'}
  {calls}
  {onsubmit}
  {onclose}
>
  <div class="two">
    <TextField label="Name" required bind:value={texts.Label} /><TextField
      label="Address"
      required
      readonly={!!workspace}
      bind:value={slug}
    />
  </div>
  <TextField label="Description" bind:value={texts.Description} />
  {#if !workspace}
    {#each roots as root}
      <div class="two">
        <SelectField
          label="Datasource"
          options={Object.fromEntries(datasources.map((name) => [name, name]))}
          bind:value={root.datasource}
        /><TextField label="Folder" placeholder={slug} bind:value={root.folder} />
      </div>
    {/each}
    <div class="line">
      <button
        class="btn btn-s"
        type="button"
        onclick={() => roots.push({ datasource: datasources[0], folder: '' })}
      >
        Add a folder
      </button>
      {#if roots.length > 1}<button class="btn btn-s" type="button" onclick={() => roots.pop()}>
          Remove the last
        </button>{/if}
    </div>
    <Checkbox label="May contain files of another workspace" bind:checked={mayOverlap} />
  {/if}
  <div class="two">
    <SelectField
      label="All colleagues"
      options={ACCESS}
      bind:value={settings.DEFAULT_RIGHTS}
    /><AmountField label="Quota" unit="GB" bind:value={settings.QUOTA} />
  </div>
  <Checkbox
    label="Delete permanently, without a recycle bin"
    bind:checked={settings.SKIP_RECYCLE}
  />
  <Outcome icon="eye">
    {settings.DEFAULT_RIGHTS
      ? `All colleagues ${ACCESS[settings.DEFAULT_RIGHTS].toLowerCase()} its files.`
      : 'Only people who are given access can open it.'}
  </Outcome>
</ChangeDialog>
