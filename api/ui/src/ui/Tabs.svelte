<script lang="ts" generics="Id extends string">
  interface Props {
    tabs: readonly { id: Id; label: string; count?: number }[];
    value: Id;
    label: string;
  }
  let { tabs, value = $bindable(), label }: Props = $props();
  let list: HTMLElement;

  function move(event: KeyboardEvent, from: number) {
    const to = { ArrowLeft: from - 1, ArrowRight: from + 1, Home: 0, End: -1 }[event.key];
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
