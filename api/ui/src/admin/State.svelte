<script lang="ts">
  import Icon from '../ui/Icon.svelte';

  let { tone, text }: { tone: 'good' | 'warn' | 'bad'; text: string } = $props();
</script>

<span class={tone === 'good' ? '' : `is-${tone} strong`}>
  <Icon name={tone} small class="is-{tone}" />{text}
</span>

<style>
  span {
    display: inline-flex;
    align-items: center;
    gap: 6px;
    vertical-align: top;
  }
</style>
