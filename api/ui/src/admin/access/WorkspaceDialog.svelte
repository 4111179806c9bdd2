<script lang="ts">
  import { get, query } from '../../core/api';
  import { toggled } from '../../core/forms';
  import { idAt } from '../../core/item-id';
  import { openDialog } from '../../core/overlays.svelte';
  import type { Schema } from '../../core/schema';
  import ChooseDialog from '../../files/dialogs/ChooseDialog.svelte';
  import { t } from '../../language/language';
  import AmountField from '../../ui/AmountField.svelte';
  import Checkbox from '../../ui/Checkbox.svelte';
  import Chip from '../../ui/Chip.svelte';
  import Outcome from '../../ui/Outcome.svelte';
  import SelectField from '../../ui/SelectField.svelte';
  import TextField from '../../ui/TextField.svelte';
  import { refuseIfChanged, type Call } from '../calls';
  import ChangeDialog from '../ChangeDialog.svelte';
  import { defaultAccessIn, settingsOf, slugOf, workspacePath, type Workspace } from './workspaces';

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
  const roots = $state(workspace ? [] : [{ datasource: datasources[0], folder: '' }]);
  const stored = workspace?.RootUUIDs ?? [];
  let kept = $state.raw(stored);
  const count = $derived(kept.length + roots.length);
  const hasOtherRoots = $derived(roots.length > 0 || kept !== stored);
  let mayOverlap = $state(false);
  let slug = $derived(workspace?.Slug ?? slugOf(texts.Label));

  const place = $derived({
    AllowOverlap: mayOverlap,
    ReplaceRoots: true,
    RootUUIDs: kept,
    RootNodes: Object.fromEntries(
      roots
        .filter((root) => root.folder)
        .map((root, index) => [index, { Path: `${root.datasource}/${root.folder}` }]),
    ),
    NewFoldersIn: roots.filter((root) => !root.folder).map((root) => root.datasource),
  });
  const calls = $derived<Call[]>([
    [
      'PUT',
      workspacePath(slug),
      { ...texts, Attributes: JSON.stringify(settings), ...(hasOtherRoots && place) },
    ],
  ]);

  /** Takes the place of the last row, unless that names a folder. */
  async function onchoose(path: string) {
    const { DatasourcePath } = await get<Schema<'ItemPath'>>(`/a/skep/path/${await idAt(path)}`);
    const [datasource, ...names] = DatasourcePath?.split('/') ?? [];
    if (!names.length) throw new Error(t`Open one of the folders here first.`);
    if (!roots.at(-1)?.folder) roots.pop();
    roots.push({ datasource, folder: names.join('/') });
    mayOverlap = true;
  }

  async function check() {
    // The call that creates a workspace would also overwrite one.
    const { Workspaces } = await query<Schema<'restWorkspaceCollection'>>('/a/workspace', {});
    const latest = Workspaces.find(({ Slug }) => Slug === slug);
    if (!workspace && latest) throw new Error(t`There is already a workspace at ${slug}`);
    const fieldsOf = (it?: Workspace) => [
      it?.Label,
      it?.Description,
      it?.RootUUIDs,
      settingsOf(it),
    ];
    refuseIfChanged(fieldsOf(workspace), fieldsOf(latest));
  }
</script>

<ChangeDialog
  title={workspace?.Label ?? t`New workspace`}
  action={workspace ? t`Save workspace` : t`Create workspace`}
  disabled={!count}
  {calls}
  {check}
  values={calls}
  {onclose}
>
  <div class="two">
    <TextField label={t`Name`} required bind:value={texts.Label} /><TextField
      label={t`Address`}
      required
      readonly={!!workspace}
      bind:value={slug}
    />
  </div>
  <TextField label={t`Description`} bind:value={texts.Description} />
  {#if workspace && kept.length}<div class="field">
      <span class="label">{t`Folders`}</span>
      <div class="line wrap">
        {#each kept as id (id)}<Chip
            icon="folder"
            label={workspace.RootNames[stored.indexOf(id)] || workspace.Slug}
            onremove={count > 1 ? () => (kept = toggled(kept, id)) : undefined}
          />{/each}
      </div>
    </div>{/if}
  {#each roots as root}
    <div class="two">
      <SelectField
        label={t`Datasource`}
        options={Object.fromEntries(datasources.map((name) => [name, name]))}
        bind:value={root.datasource}
      /><TextField label={t`Folder`} placeholder={slug} bind:value={root.folder} />
    </div>
  {/each}
  <div class="line wrap">
    <button
      class="btn btn-s"
      type="button"
      onclick={() => roots.push({ datasource: datasources[0], folder: '' })}
    >
      {t`Add a folder`}
    </button>
    <button class="btn btn-s" type="button" onclick={() => openDialog(ChooseDialog, { onchoose })}>
      {t`Choose an existing folder`}
    </button>
    {#if roots.length && count > 1}<button
        class="btn btn-s"
        type="button"
        onclick={() => roots.pop()}
      >
        {t`Remove the last`}
      </button>{/if}
  </div>
  {#if hasOtherRoots}<Checkbox
      label={t`May contain files of another workspace`}
      bind:checked={mayOverlap}
    />
  {/if}
  <div class="two">
    <SelectField
      label={t`All colleagues`}
      options={defaultAccessIn(workspace)}
      bind:value={settings.DEFAULT_RIGHTS}
    /><AmountField label={t`Quota`} unit="GB" bind:value={settings.QUOTA} />
  </div>
  <Checkbox
    label={t`Delete permanently, without a recycle bin`}
    bind:checked={settings.SKIP_RECYCLE}
  />
  <Outcome icon="eye">
    {settings.DEFAULT_RIGHTS === 'rw'
      ? t`All colleagues can edit its files.`
      : settings.DEFAULT_RIGHTS
        ? t`All colleagues can view its files.`
        : t`Only people who are given access can open it.`}
    {#if kept !== stored}{t`The files of a removed folder stay in the datasource.`}{/if}
    {#if workspace && stored.length > 1 !== count > 1}<b class="strong">
        {t`All paths in this workspace will change.`}
      </b>{/if}
  </Outcome>
</ChangeDialog>
