<script lang="ts">
  import { messageOf } from '../core/api';
  import { formatBytes, formatNumber, plural } from '../core/format';
  import { itemUrl } from '../core/router.svelte';
  import { isWithin, kindOf, nameOf, parentOf } from '../files/item';
  import { t } from '../language/language';
  import Icon from '../ui/Icon.svelte';
  import IconButton from '../ui/IconButton.svelte';
  import { totalsOf, uploads, type Upload } from './queue.svelte';

  let { path, members }: { path: string; members: Upload[] } = $props();

  const FILES_SHOWN_MAX = 20;
  let isOpen = $state(false);
  const name = $derived(nameOf(path));
  const isFolder = $derived(isWithin(parentOf(members[0].transfer.path), path));
  const kind = $derived(kindOf({ name, isFolder }));
  const totals = $derived(totalsOf(members));
  const files = $derived(
    members.slice(0, isOpen ? FILES_SHOWN_MAX : 0).map((upload) => ({
      name: upload.transfer.file.name,
      percent: upload.state === 'done' ? 100 : totalsOf([upload]).percent,
    })),
  );
  const status = $derived.by(() => {
    const obstacle = totals.running.find(({ transfer }) => transfer.obstacle)?.transfer.obstacle;
    if (obstacle) return t`${messageOf(obstacle)} Trying again…`;
    if (isFolder) return t`${formatNumber(totals.done)} of ${plural(members.length, 'file')}`;
    if (totals.active) return t`${totals.percent}% of ${formatBytes(totals.bytes)}`;
    if (totals.conflict.length) return t`Waiting for your decision`;
    return totals.done ? formatBytes(members[0].transfer.file.size) : '';
  });
</script>

<li>
  <Icon name={kind} class="kind-{kind}" />
  <a class="clip" href={itemUrl(path)}><bdi>{name}</bdi></a>
  <span class="line buttons">
    {#if isFolder}<IconButton
        small
        icon={isOpen ? 'up' : 'down'}
        label={t`Files in ${name}`}
        aria-expanded={isOpen}
        onclick={() => (isOpen = !isOpen)}
      />{/if}
    {#if totals.active}<IconButton
        small
        icon={totals.arePaused ? 'upload' : 'pause'}
        label={totals.arePaused ? t`Resume ${name}` : t`Pause ${name}`}
        onclick={() => uploads.setPaused(members, !totals.arePaused)}
      />{/if}
    {#if totals.failed.length}
      <IconButton
        small
        icon="retry"
        label={t`Retry ${name}`}
        onclick={() => uploads.retry(totals.failed)}
      />
    {:else if totals.done < members.length}
      <IconButton
        small
        icon="close"
        label={t`Cancel ${name}`}
        onclick={() => uploads.cancel(members)}
      />
    {:else}
      <Icon small name="check" class="is-good" label={t`Uploaded`} />
    {/if}
  </span>
  <span class="sub">{status}</span>
  {#each files as { name, percent }}<span class="sub line">
      <bdi class="grow clip">{name}</bdi>{percent}%
    </span>{/each}
  {#each totals.failed.slice(0, FILES_SHOWN_MAX) as { transfer, error } (transfer)}
    <span class="sub is-bad">{isFolder ? `${transfer.file.name}: ` : ''}{messageOf(error)}</span>
  {/each}
</li>

<style>
  .buttons {
    grid-area: 1 / 3 / 3;
    gap: 2px;
    margin-inline-end: -5px;
  }
  .buttons > :global(.icon) {
    margin-inline: 5px;
  }
</style>
