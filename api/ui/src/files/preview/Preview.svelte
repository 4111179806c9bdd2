<script lang="ts">
  import { onMount } from 'svelte';
  import { formatBytes, formatMoment } from '../../core/format';
  import { openDialog, report } from '../../core/overlays.svelte';
  import { isRightToLeft, t } from '../../language/language';
  import Failed from '../../ui/Failed.svelte';
  import Icon from '../../ui/Icon.svelte';
  import IconButton from '../../ui/IconButton.svelte';
  import { modal } from '../../ui/modal';
  import Problem from '../../ui/Problem.svelte';
  import { download } from '../content';
  import { edit, isEditable } from '../editor/commands';
  import { officeLabel, openInOffice } from '../editor/office';
  import { kindOf, type Item } from '../item';
  import FileName from '../list/FileName.svelte';
  import { closeOnBack } from './back';
  import { watchSwipes, type SwipeKey } from './swipe';

  interface Props {
    item: Item;
    neighbours?: Item[];
    onstep?: (step: number) => void;
    onclose: () => void;
  }
  let { item, neighbours, onstep, onclose }: Props = $props();

  const readers = import('./readers');
  const kind = $derived(kindOf(item));
  const inOffice = $derived(officeLabel(item));
  let stage: HTMLElement;
  let turns = $state(0);
  let encoding = $state('');

  onMount(() => closeOnBack(onclose));

  $effect.pre(() => {
    if (item) encoding = '';
  });

  $effect(() => {
    turns = 0;
    if (item) stage.focus();
  });

  function startEditing() {
    void edit(item, encoding);
    onclose();
  }

  const turn = (key: SwipeKey) => onstep?.((key === 'ArrowLeft') === isRightToLeft ? 1 : -1);

  function onkeydown(event: KeyboardEvent) {
    const target = event.target as Element;
    const scrollsSideways = target.scrollWidth > target.clientWidth && kind === 'pdf';
    if (scrollsSideways || target.matches('audio, video, input, select, [role=tab]')) return;
    if (event.key === 'ArrowLeft' || event.key === 'ArrowRight') turn(event.key);
    else if (event.key === ' ' && event.target === stage) onclose();
    else return;
    event.preventDefault();
  }
</script>

<dialog
  class="dialog dialog-document"
  aria-label={t`Preview of ${item.name}`}
  {onclose}
  {onkeydown}
  {@attach modal}
>
  <header>
    <Icon name={kind} class="kind-{kind} only-wide" />
    <div class="grow">
      <h2><FileName {item} /></h2>
      <p class="small soft clip">{formatBytes(item.size)} · {formatMoment(item.modified)}</p>
    </div>
    {#if kind === 'image'}<IconButton icon="retry" label={t`Rotate`} onclick={() => turns++} />{/if}
    {#if isEditable(item)}<IconButton icon="edit" label={t`Edit`} onclick={startEditing} />{/if}
    {#if inOffice}
      <IconButton
        icon={isEditable(item) ? kind : 'edit'}
        label={inOffice}
        onclick={() => openInOffice(item.id)}
      />
    {/if}
    {#if onstep}
      <IconButton icon="left" label={t`Previous file`} onclick={() => onstep(-1)} />
      <IconButton icon="right" label={t`Next file`} onclick={() => onstep(1)} />
    {/if}
    {#await readers then { PrintButton }}
      <PrintButton
        onfailure={(error) => openDialog(Failed, { title: t`That didn't work`, error })}
      />
    {:catch}<!-- The stage says why. -->{/await}
    <IconButton
      icon="download"
      label={t`Download`}
      onclick={() => report(t`The download didn't start`, () => download([item]))}
    />
    <IconButton icon="close" label={t`Close`} onclick={onclose} />
  </header>
  <!-- svelte-ignore a11y_no_noninteractive_tabindex (it scrolls) -->
  <div class="stage" tabindex="0" bind:this={stage} {@attach (area) => watchSwipes(area, turn)}>
    {#await readers then { Reader }}
      {#key item}
        <Reader {item} {neighbours} {turns} {onclose} bind:encoding />
      {/key}
    {:catch error}<Problem {error} />{/await}
  </div>
</dialog>

<style>
  header {
    border-block-end: 1px solid var(--line-edge);
  }
  .stage {
    display: flex;
    flex-direction: column;
    gap: var(--s4);
    padding: var(--s4);
    overflow: auto;
    overscroll-behavior-x: contain;
    background: var(--well);
    border-radius: 0;
    box-shadow: none;
  }
  /* The buttons would leave the name no room. */
  @media (width < 640px) {
    header {
      gap: 0;
    }
  }
</style>
