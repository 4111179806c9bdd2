<script lang="ts">
  import { query } from '../core/api';
  import { resource } from '../core/resource.svelte';
  import { t } from '../language/language';
  import Shell from '../shell/Shell.svelte';
  import Empty from '../ui/Empty.svelte';
  import Problem from '../ui/Problem.svelte';
  import Skeleton from '../ui/Skeleton.svelte';
  import Browser from './Browser.svelte';
  import { watchFolder } from './changes';
  import { itemOfNode, type TreeNode } from './item';
  import { BY_NAME, sorted } from './order';

  let order = $state(BY_NAME);
  const found = resource(async (signal) => {
    const { Nodes = [] } = await query<{ Nodes?: TreeNode[] }>(
      '/a/user-meta/bookmarks',
      {},
      { signal },
    );
    return Nodes.map(itemOfNode).map((item) => ({
      ...item,
      notes: { ...item.notes, bookmark: 'true' },
    }));
  });

  $effect(() => watchFolder('', found.refresh, 1000));
</script>

<Shell title={t`Favourites`}>
  <Browser
    label={t`Favourites`}
    items={sorted(found.value ?? [], order)}
    isStale={!!found.error}
    bind:order
  >
    <div class="place"><h1>{t`Favourites`}</h1></div>
    <Problem error={found.error} retry={found.refresh} />
    {#snippet empty()}
      {#if found.value}
        <Empty
          icon="star"
          title={t`No favourites yet`}
          text={t`Choose “Add to favourites” in the menu of any item.`}
        />
      {:else if found.loading}<Skeleton />{/if}
    {/snippet}
  </Browser>
</Shell>
