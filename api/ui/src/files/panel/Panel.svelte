<script lang="ts">
  import { onMount } from 'svelte';
  import ItemActivity from '../../activity/ItemActivity.svelte';
  import Comments from '../../chat/Comments.svelte';
  import { t } from '../../language/language';
  import SharingTab from '../../sharing/SharingTab.svelte';
  import Icon from '../../ui/Icon.svelte';
  import IconButton from '../../ui/IconButton.svelte';
  import Tabs from '../../ui/Tabs.svelte';
  import { kindOf, locationOf, type Item } from '../item';
  import FileName from '../list/FileName.svelte';
  import { closePanelOnBack } from '../preview/back';
  import Details from './Details.svelte';
  import { panel } from './state.svelte';
  import Versions from './Versions.svelte';

  let { item: listed, onclose }: { item: Item; onclose: () => void } = $props();

  // Every refresh of the list makes new objects. The tabs reload only if the item really changed.
  const json = $derived(JSON.stringify(listed));
  const item: Item = $derived(JSON.parse(json));
  // Only the details have a past. The other tabs would show the present under an old date.
  const tabs = $derived(
    item.at
      ? [{ id: 'details', label: t`Details at that time` }]
      : [
          { id: 'details', label: t`Details` },
          ...(item.isFolder ? [] : [{ id: 'versions', label: t`Versions` }]),
          { id: 'sharing', label: t`Sharing` },
          { id: 'comments', label: t`Comments` },
        ],
  );
  const tab = $derived(tabs.find(({ id }) => id === panel.tab) ?? tabs[0]);

  onMount(() => closePanelOnBack(onclose));
</script>

<aside class="aside is-kept" aria-label={t`Details of ${item.name}`}>
  <header class="aside-head">
    <Icon name={kindOf(item)} class="kind-{kindOf(item)}" />
    <div class="grow">
      <h2><FileName {item} /></h2>
      <p class="small faint clip">{locationOf(item.path)}</p>
    </div>
    <IconButton small icon="close" label={t`Close details`} onclick={onclose} />
  </header>
  <Tabs {tabs} label={t`Details`} bind:value={() => tab.id, (id) => (panel.tab = id)} />
  {#key item.id + item.at}
    {#if tab.id === 'comments'}
      <Comments {item} />
    {:else}
      <div class="scroll stack" role="tabpanel" aria-label={tab.label} tabindex="0">
        {#if tab.id === 'versions'}<Versions {item} />
        {:else if tab.id === 'sharing'}<SharingTab {item} />
        {:else}<Details {item} />{#if !item.at}<ItemActivity {item} />{/if}{/if}
      </div>
    {/if}
  {/key}
</aside>

<style>
  .stack {
    grid-template-columns: minmax(0, 1fr);
    grid-auto-rows: max-content;
  }
</style>
