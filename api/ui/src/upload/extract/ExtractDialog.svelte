<!-- Checks a zip archive, and asks for the folder that gets its contents. -->
<script lang="ts">
  import { formatBytes, plural } from '../../core/format';
  import { toast } from '../../core/overlays.svelte';
  import { resource } from '../../core/resource.svelte';
  import { session, workspaceOf } from '../../core/session.svelte';
  import ItemChooser from '../../files/dialogs/ItemChooser.svelte';
  import {
    locationOf,
    nameOf,
    parentOf,
    RECYCLE_BIN,
    splitName,
    type Item,
  } from '../../files/item';
  import type { Listing } from '../../files/listing';
  import { freePath } from '../../files/operations';
  import { decodeNames, notUnicode } from '../../files/preview/archive-names';
  import NameEncoding from '../../files/preview/NameEncoding.svelte';
  import { t } from '../../language/language';
  import AccessLine from '../../sharing/AccessLine.svelte';
  import Dialog from '../../ui/Dialog.svelte';
  import Fold from '../../ui/Fold.svelte';
  import Outcome from '../../ui/Outcome.svelte';
  import Problem from '../../ui/Problem.svelte';
  import Skeleton from '../../ui/Skeleton.svelte';
  import TextField from '../../ui/TextField.svelte';
  import { inBlocks } from './blocks';
  import { extract } from './extract';
  import { planOf, type Plan } from './plan';
  import { readTable } from './table';
  import { worded } from './wording';

  let { item, onclose }: { item: Item; onclose: () => void } = $props();

  let parent = $derived(parentOf(item.path));
  let listing = $state.raw<Listing>();
  let typedName = $state<string>();
  let chosenEncoding = $state('');

  // The uploads go on reading the archive after this dialog has closed.
  const table = resource(() => readTable(inBlocks(item), item.size));
  const stored = $derived(table.value?.map(({ name }) => name) ?? []);
  const unclear = $derived(notUnicode(stored).at(0));
  const { plan, refusal } = $derived.by((): { plan?: Plan; refusal?: unknown } => {
    if (!table.value || (unclear && !chosenEncoding)) return { refusal: worded(table.error) };
    try {
      return { plan: planOf(table.value, decodeNames(stored, chosenEncoding)) };
    } catch (error) {
      return { refusal: worded(error) };
    }
  });
  const canEdit = $derived(!!workspaceOf(parent)?.canEdit);
  const suggestion = resource(async () => {
    if (!plan || !canEdit) return '';
    const wanted = plan.top && plan.top !== RECYCLE_BIN ? plan.top : splitName(item).stem;
    return nameOf(await freePath(`${parent}/${wanted}`, true).catch(() => wanted));
  });
  const name = $derived(typedName ?? suggestion.value ?? '');
  const isEmpty = $derived(plan && !plan.top && !plan.files.length && !plan.emptyFolders.length);

  async function onsubmit() {
    const folder = name.trim();
    if (!folder || folder.includes('/'))
      throw new Error(t`A name can't be empty or contain a slash`);
    if (!(await extract(plan!, `${parent}/${folder}`))) return false;
    if (!plan?.files.length) toast(t`${item.name} extracted`);
  }
</script>

{#snippet chooser()}
  <ItemChooser
    workspaces={session.workspaces.filter((it) => it.canEdit)}
    bind:folder={parent}
    onlisted={(opened: Listing) => (listing = opened)}
  />
{/snippet}

<Dialog
  title={t`Extract ${item.name}`}
  action={t`Extract`}
  disabled={!plan || isEmpty || !canEdit || (typedName === undefined && suggestion.loading)}
  {onsubmit}
  {onclose}
>
  {#if unclear}<NameEncoding example={unclear} bind:chosen={chosenEncoding} />{/if}
  <Problem error={refusal} />
  {#if isEmpty}<p>{t`This archive has nothing to extract.`}</p>
  {:else if plan}
    <TextField
      label={t`Folder`}
      dir="auto"
      required
      bind:value={() => name, (typed) => (typedName = typed)}
      {@attach (input: HTMLElement) => {
        if (!unclear) input.focus();
      }}
    />
    {#if workspaceOf(item.path)?.canEdit}<Fold label={t`Choose another place`}>
        {@render chooser()}
      </Fold>{:else}{@render chooser()}{/if}
    {#if canEdit && listing && parent !== parentOf(item.path)}
      <AccessLine path={parent} workspace={workspaceOf(parent)!} {listing} />
    {/if}
    {#if plan.renamed || plan.links}<p class="note is-warn">
        {#if plan.renamed}{t`${plural(plan.renamed, 'file gets', 'files get')} another name, because the archive repeats it or it isn’t allowed.`}{/if}
        {#if plan.links}{t`${plural(plan.links, 'symbolic link is', 'symbolic links are')} left out.`}{/if}
      </p>{/if}
    {#if canEdit}<Outcome icon="folder">
        <b class="strong anywhere">
          {t`${locationOf(`${parent}/${name}`)} › ${name} gets ${plural(plan.files.length, 'file')} (${formatBytes(plan.bytes)}).`}
        </b>
        {t`Keep this page open, and the archive where it is, until they have arrived.`}
      </Outcome>
    {:else}<p class="note">{t`You can't add files here. Choose another place.`}</p>{/if}
  {:else if !refusal && !unclear}<Skeleton />{/if}
</Dialog>
