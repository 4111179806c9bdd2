<script lang="ts">
  import { formatNumber } from '../../core/format';
  import { region, t } from '../../language/language';
  import Icon from '../../ui/Icon.svelte';
  import IconButton from '../../ui/IconButton.svelte';
  import type { PdfReader } from './reader.svelte';

  let { reader }: { reader: PdfReader } = $props();
  let query = $state('');
  let input: HTMLInputElement;

  function onkeydown(event: KeyboardEvent) {
    // The browser's own search would see only the pages near the view.
    if (event.key === 'f' && (event.ctrlKey || event.metaKey)) input.focus();
    else if (event.key === 'Enter' && event.target === input)
      reader.find(query, event.shiftKey ? -1 : 1);
    else return;
    event.preventDefault();
  }
</script>

<svelte:window {onkeydown} />

<div class="line wrap">
  <input
    class="input"
    type="number"
    min="1"
    max={reader.pages}
    aria-label={t`Page`}
    value={reader.page}
    onchange={({ currentTarget }) => reader.goTo(currentTarget.valueAsNumber)}
  />
  <span class="small soft grow nobreak">{t`of ${formatNumber(reader.pages)}`}</span>
  <IconButton icon="minus" label={t`Zoom out`} onclick={() => reader.zoom(-1)} />
  <button class="btn btn-s btn-quiet" title={t`Fit to width`} onclick={() => reader.fitWidth()}>
    {reader.scale.toLocaleString(region, { style: 'percent' })}
  </button>
  <IconButton icon="plus" label={t`Zoom in`} onclick={() => reader.zoom(1)} />
  <div class="line finding">
    <label class="search grow">
      <Icon small name="search" />
      <input
        aria-label={t`Find in the document`}
        placeholder={t`Find in the document`}
        bind:this={input}
        bind:value={() => query, (typed: string) => reader.find((query = typed))}
      />
    </label>
    <span class="small soft nobreak" role="status">
      {#if query && reader.matches}{t`${formatNumber(reader.matches.current)} of ${formatNumber(reader.matches.total)}`}{/if}
    </span>
    <IconButton
      icon="up"
      label={t`Previous match`}
      disabled={!query}
      onclick={() => reader.find(query, -1)}
    />
    <IconButton
      icon="down"
      label={t`Next match`}
      disabled={!query}
      onclick={() => reader.find(query, 1)}
    />
  </div>
</div>

<style>
  .input {
    inline-size: 72px;
  }
  .finding {
    inline-size: min(400px, 100%);
  }
</style>
