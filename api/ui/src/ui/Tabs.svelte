<script lang="ts" generics="Id extends string">
  import { isRightToLeft } from '../language/language';

  interface Props {
    tabs: readonly { id: Id; label: string; count?: number }[];
    value: Id;
    label: string;
  }
  let { tabs, value = $bindable(), label }: Props = $props();
  let list: HTMLElement;
  const selected = $derived(tabs.findIndex(({ id }) => id === value));

  // On a phone the tabs scroll sideways, and the selected one may be out of view.
  $effect(() => {
    const tab = list.children[selected];
    if (tab && tab.getBoundingClientRect().right > innerWidth)
      tab.scrollIntoView({ block: 'nearest', inline: 'nearest' });
  });

  function move(event: KeyboardEvent, from: number) {
    const right = isRightToLeft ? -1 : 1;
    const to = { ArrowLeft: from - right, ArrowRight: from + right, Home: 0, End: -1 }[event.key];
    if (to === undefined) return;
    event.preventDefault();
    const index = (to + tabs.length) % tabs.length;
    value = tabs[index].id;
    list.querySelectorAll('button')[index].focus();
  }
</script>

<div class="tabs" role="tablist" aria-label={label} bind:this={list}>
  {#each tabs as tab, index (tab.id)}
    <button
      type="button"
      role="tab"
      aria-selected={tab.id === value}
      tabindex={tab.id === value ? 0 : -1}
      onclick={() => (value = tab.id)}
      onkeydown={(event) => move(event, index)}
    >
      {tab.label}{#if tab.count}<sup>{tab.count}</sup>{/if}
    </button>
  {/each}
</div>
