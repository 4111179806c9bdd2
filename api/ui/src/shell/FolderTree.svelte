<script lang="ts" module>
  import { SvelteSet } from 'svelte/reactivity';

  const SHOWN_MAX = 200;
  const expanded = new SvelteSet<string>();
</script>

<script lang="ts">
  import type { Snippet } from 'svelte';
  import { resource } from '../core/resource.svelte';
  import { folderUrl, route } from '../core/router.svelte';
  import { watchFolder } from '../files/changes';
  import { dropTarget } from '../files/drag';
  import { isWithin } from '../files/item';
  import { listSubfolders } from '../files/listing';
  import { t } from '../language/language';
  import Icon from '../ui/Icon.svelte';
  import FolderTree from './FolderTree.svelte';

  interface Props {
    path: string;
    label: string;
    icon?: string;
    children?: Snippet;
  }
  let { path, label, icon = 'folder', children }: Props = $props();

  const here = $derived(route.parts[0] === 'f' ? route.parts.slice(1).join('/') : '');
  const at = $derived(isWithin(here, path.split('/')[0]) ? (route.query.get('at') ?? '') : '');
  const isOpen = $derived(expanded.has(path));
  const isCurrent = $derived(
    isOpen ? here === path : isWithin(here, path) && !here.includes('/recycle_bin'),
  );
  const folders = resource(async (signal) => (isOpen ? listSubfolders(path, at, signal) : []));

  $effect(() => (isOpen ? watchFolder(path, folders.refresh, 2000) : undefined));
</script>

<li>
  <a
    class="nav"
    href={folderUrl(path, at)}
    aria-current={isCurrent ? 'page' : undefined}
    {@attach dropTarget(path, { onLinger: () => expanded.add(path) })}
  >
    <Icon name={icon} class="kind-{icon}" /><bdi class="clip">{label}</bdi>{@render children?.()}
  </a>
  <button
    class="twist"
    aria-expanded={isOpen}
    aria-label={t`Folders in ${label}`}
    onclick={() => expanded.delete(path) || expanded.add(path)}
  >
    <Icon name={isOpen ? 'down' : 'right'} />
  </button>
  {#if isOpen && folders.value}
    <ul class="tree">
      {#each folders.value.slice(0, SHOWN_MAX) as folder (folder.name)}
        <FolderTree path={folder.path} label={folder.name} />
      {/each}
      {#if folders.error || folders.value.length > SHOWN_MAX}
        <li class="tiny faint">{t`Not all folders are shown.`}</li>
      {/if}
    </ul>
  {/if}
</li>

<style>
  .nav {
    padding-inline-end: var(--s7);
  }
  @media (hover: hover) {
    :global(.tree) li:not(:hover) > .twist[aria-expanded='false']:not(:focus) {
      opacity: 0;
    }
  }
</style>
