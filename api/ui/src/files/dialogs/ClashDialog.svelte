<!-- Asks what to do about names that are taken, in an upload, a move or a copy. -->
<script lang="ts" module>
  /** For folders, `version` means a merge. */
  export type Choice = 'version' | 'both' | 'skip';
</script>

<script lang="ts">
  import { formatBytes, formatWhen, plural } from '../../core/format';
  import { t } from '../../language/language';
  import Dialog from '../../ui/Dialog.svelte';
  import Outcome from '../../ui/Outcome.svelte';

  interface Side {
    size: number;
    modified: number;
    isFolder?: boolean;
  }
  interface Props {
    clashes: { label: string; path: string; item: Side; existing: Side; obstacle?: string }[];
    subtitle?: string;
    onchoose: (choices: Choice[]) => void;
    onclose: () => void;
  }
  let { clashes, subtitle, onchoose, onclose }: Props = $props();

  const SHOWN_MAX = 100;
  let chosenForAll = $state<Choice>();
  let choices = $state<Record<number, Choice>>({});
  const hasFolders = $derived(clashes.some(({ item }) => item.isFolder));
  const all = $derived(
    hasFolders ? plural(clashes.length, 'item') : plural(clashes.length, 'file'),
  );
  const open = $derived(clashes.filter(({ obstacle }) => !obstacle));
  const common = $derived(chosenForAll ?? (open.length > 0 ? 'version' : 'both'));

  function choiceFor(index: number) {
    const choice = choices[index] ?? common;
    return choice === 'version' && clashes[index].obstacle ? 'both' : choice;
  }
</script>

{#snippet options(first: string, disabled = false)}
  <option value="version" {disabled}>{first}</option>
  <option value="both">{t`Keep both`}</option>
  <option value="skip">{t`Skip`}</option>
{/snippet}

{#snippet side({ size, modified, isFolder }: Side)}
  <td>
    {isFolder ? t`Folder` : formatBytes(size)}<br /><span class="soft">{formatWhen(modified)}</span>
  </td>
{/snippet}

<Dialog
  title={hasFolders
    ? plural(clashes.length, 'item already exists', 'items already exist')
    : plural(clashes.length, 'file already exists', 'files already exist')}
  {subtitle}
  action={t`Continue`}
  onsubmit={() => onchoose(clashes.map((_, index) => choiceFor(index)))}
  {onclose}
>
  {#if clashes.length > 1}
    <label class="line">
      <span class="grow">{t`For all ${all}`}</span>
      <select
        class="select"
        bind:value={() => common, (choice) => (chosenForAll = choice)}
        onchange={() => (choices = {})}
      >
        {@render options(hasFolders ? t`Merge or new version` : t`New version`, open.length === 0)}
      </select>
    </label>
  {/if}
  <table class="versus">
    <thead>
      <tr>
        <th>{t`Name`}</th><th>{t`Existing`}</th><th>{t`Yours`}</th><th>
          <span class="unseen">{t`What to do`}</span>
        </th>
      </tr>
    </thead>
    <tbody>
      {#each clashes.slice(0, SHOWN_MAX) as { label, path, item, existing, obstacle }, index (index)}
        <tr>
          <td title={path}><bdi>{label}</bdi></td>
          {@render side(existing)}
          {@render side(item)}
          <td class="num">
            <select
              class="select"
              aria-label={label}
              bind:value={() => choiceFor(index), (choice) => (choices[index] = choice)}
            >
              {@render options(item.isFolder ? t`Merge` : t`New version`, !!obstacle)}
            </select>
          </td>
        </tr>
      {/each}
    </tbody>
  </table>
  {#if open.some(({ item }) => item.isFolder)}
    <Outcome icon="folder">
      {t`“Merge” puts the contents into the existing folder. You'll be asked about files that are in both.`}
    </Outcome>
  {/if}
  {#if open.some(({ item }) => !item.isFolder)}
    <Outcome icon="versions">
      {t`With “New version”, the existing file stays as an earlier version for as long as this workspace keeps versions.`}
    </Outcome>
  {/if}
  {#each new Set(clashes.map(({ obstacle }) => obstacle).filter(Boolean)) as obstacle (obstacle)}
    <p class="small soft">{obstacle}</p>
  {/each}
</Dialog>

<style>
  select {
    inline-size: auto;
  }
  bdi {
    overflow-wrap: anywhere;
  }
  .num {
    padding-inline-end: 0;
  }
</style>
