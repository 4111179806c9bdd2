<script lang="ts">
  import { formatBytes, formatWhen, plural } from '../core/format';
  import { t } from '../language/language';
  import Dialog from '../ui/Dialog.svelte';
  import Outcome from '../ui/Outcome.svelte';
  import { uploads, type Choice, type Upload } from './queue.svelte';

  let { conflicts, onclose }: { conflicts: Upload[]; onclose: () => void } = $props();

  const SHOWN_MAX = 100;
  let common = $state<Choice>('version');
  let choices = $state<Record<number, Choice>>({});

  function choiceFor(index: number) {
    const choice = choices[index] ?? common;
    return choice === 'version' && conflicts[index].existing?.isFolder ? 'both' : choice;
  }

  const onsubmit = () =>
    conflicts.forEach((upload, index) => uploads.resolve(upload, choiceFor(index)));
</script>

{#snippet options(isFolder = false)}
  <option value="version" disabled={isFolder}>{t`New version`}</option>
  <option value="both">{t`Keep both`}</option>
  <option value="skip">{t`Skip`}</option>
{/snippet}

<Dialog
  title={plural(conflicts.length, 'file already exists', 'files already exist')}
  subtitle={t`Other files keep uploading.`}
  action={t`Continue`}
  {onsubmit}
  {onclose}
>
  {#if conflicts.length > 1}
    <label class="line">
      <span class="grow">{t`For all ${plural(conflicts.length, 'file')}`}</span>
      <select class="select" bind:value={common} onchange={() => (choices = {})}>
        {@render options()}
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
      {#each conflicts.slice(0, SHOWN_MAX) as { transfer: { file, path }, existing }, index (index)}
        <tr>
          <td title={path}><bdi>{file.name}</bdi></td>
          <td>
            {formatBytes(existing!.size)}<br /><span class="soft">
              {formatWhen(existing!.modified)}
            </span>
          </td>
          <td>
            {formatBytes(file.size)}<br /><span class="soft">
              {formatWhen(file.lastModified / 1000)}
            </span>
          </td>
          <td class="num">
            <select
              class="select"
              aria-label={file.name}
              bind:value={() => choiceFor(index), (choice) => (choices[index] = choice)}
            >
              {@render options(existing!.isFolder)}
            </select>
          </td>
        </tr>
      {/each}
    </tbody>
  </table>
  <Outcome icon="versions">
    {t`With “New version”, the existing file stays as an earlier version for as long as this workspace keeps versions.`}
  </Outcome>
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
