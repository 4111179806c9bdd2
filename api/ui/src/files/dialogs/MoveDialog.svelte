<script lang="ts">
  import { resource } from '../../core/resource.svelte';
  import { session, workspaceOf } from '../../core/session.svelte';
  import { t } from '../../language/language';
  import Dialog from '../../ui/Dialog.svelte';
  import Icon from '../../ui/Icon.svelte';
  import IconButton from '../../ui/IconButton.svelte';
  import Loaded from '../../ui/Loaded.svelte';
  import Outcome from '../../ui/Outcome.svelte';
  import { describe, labelOf, parentOf, trailOf, type Item } from '../item';
  import { listSubfolders } from '../listing';
  import { copy, move } from '../operations';
  import { folded } from '../order';

  interface Props {
    verb: 'move' | 'copy';
    items: Item[];
    start: string;
    onclose: () => void;
  }
  let { verb, items, start, onclose }: Props = $props();

  const SHOWN_MAX = 200;
  let target = $derived(start);
  let filter = $state('');
  let input: HTMLInputElement;

  const chosen = $derived(new Set(items.map(({ path }) => path)));
  const folders = resource(async (signal) =>
    target
      ? (await listSubfolders(target, '', signal)).map(({ path }) => path)
      : session.workspaces.filter(({ canEdit }) => canEdit).map(({ slug }) => slug),
  );
  const disabled = $derived(
    !workspaceOf(target)?.canEdit || (verb === 'move' && target === parentOf(items[0].path)),
  );
  const isOffered = (path: string) =>
    !chosen.has(path) && folded(labelOf(path)).includes(folded(filter));

  function enter(path: string) {
    [target, filter] = [path, ''];
    input.focus();
  }
</script>

<Dialog
  title={verb === 'move' ? t`Move ${describe(items)}` : t`Copy ${describe(items)}`}
  action={verb === 'move' ? t`Move here` : t`Copy here`}
  {disabled}
  {onclose}
  onsubmit={() => (verb === 'move' ? move : copy)(items, target)}
>
  <div class="line">
    <IconButton
      icon="left"
      label={t`Parent folder`}
      disabled={!target}
      onclick={() => enter(parentOf(target))}
    />
    <b class="strong grow" aria-live="polite">
      {trailOf(target).map(labelOf).join(' › ') || t`Workspaces and cells`}
    </b>
  </div>
  <input
    class="input"
    aria-label={t`Filter folders`}
    placeholder={t`Filter folders`}
    bind:value={filter}
    bind:this={input}
  />
  <div class="folders">
    <Loaded resource={folders}>
      {#snippet children(paths)}
        {const offered = $derived(paths.filter(isOffered))}
        {#each offered.slice(0, SHOWN_MAX) as path (path)}
          <button type="button" class="nav linkish btn-wide" onclick={() => enter(path)}>
            <Icon name="folder" class="kind-folder" /><bdi class="clip">{labelOf(path)}</bdi>
          </button>
        {:else}
          <p class="soft">{t`There are no folders here.`}</p>
        {/each}
        {#if offered.length > SHOWN_MAX}<p class="soft">
            {t`Use the filter to see the others.`}
          </p>{/if}
      {/snippet}
    </Loaded>
  </div>
  {#if target && workspaceOf(target) !== workspaceOf(items[0].path)}
    <Outcome>{t`Everyone with access to ${labelOf(target)} will have access.`}</Outcome>
  {/if}
</Dialog>

<style>
  .folders {
    block-size: 240px;
    overflow: auto;
    padding: var(--s1);
  }
  .nav {
    min-block-size: var(--control);
  }
</style>
