<script lang="ts">
  import { untrack } from 'svelte';
  import { saveBlob } from '../../core/api';
  import { confirm } from '../../core/overlays.svelte';
  import { t } from '../../language/language';
  import EncodingField from '../../ui/EncodingField.svelte';
  import IconButton from '../../ui/IconButton.svelte';
  import { modal } from '../../ui/modal';
  import Problem from '../../ui/Problem.svelte';
  import type { FileText } from '../content';
  import type { Item } from '../item';
  import FileName from '../list/FileName.svelte';
  import Rendered from '../preview/Rendered.svelte';
  import { mountEditor } from './codemirror';
  import { Draft } from './draft.svelte';
  import TheirText from './TheirText.svelte';

  let {
    item,
    file,
    encoding,
    onclose,
  }: { item: Item; file: FileText; encoding: string; onclose: () => void } = $props();

  const draft = untrack(() => new Draft(item, file, encoding));
  const isMarkdown = /\.(md|markdown)$/i.test(draft.item.name);
  const setup = () => ({
    text: draft.text,
    label: t`Your text`,
    isMarkdown,
    // A person who is trying encodings stays in their list.
    takesFocus: draft.readings === 0,
    onchange: (text: string) => (draft.text = text),
  });
  const status = $derived(
    draft.isSaving ? t`Saving…` : draft.isChanged ? t`Not saved yet` : t`All changes saved`,
  );
  let dialog: HTMLDialogElement;
  let isPreviewing = $state(false);

  async function close() {
    if (!draft.isChanged) return onclose();
    // A page cannot always keep Escape from closing a dialog, so this opens it again.
    if (!dialog.open) dialog.showModal();
    const text = t`Your changes to ${draft.item.name} haven't been saved.`;
    if (
      await confirm({
        title: t`Discard your changes?`,
        text,
        action: t`Discard changes`,
        danger: true,
      })
    )
      onclose();
  }

  function onkeydown(event: KeyboardEvent) {
    if (!['s', 'S'].includes(event.key) || !(event.ctrlKey || event.metaKey)) return;
    event.preventDefault();
    // A habit must not settle a conflict.
    if (draft.isChanged && !draft.theirs) void draft.save();
  }
</script>

<svelte:window
  {onkeydown}
  onbeforeunload={(event: Event) => {
    if (draft.isChanged) event.preventDefault();
  }}
/>

<dialog
  class="dialog dialog-document"
  aria-label={t`Edit ${draft.item.name}`}
  onclose={close}
  bind:this={dialog}
  {@attach modal}
>
  <header>
    <div class="grow">
      <h2><FileName item={draft.item} /></h2>
      <p class="small soft clip"><span role="status">{status}</span> · {draft.base.Encoding}</p>
    </div>
    {#if isMarkdown}<IconButton
        icon="eye"
        label={t`Preview`}
        aria-pressed={isPreviewing}
        onclick={() => (isPreviewing = !isPreviewing)}
      />{/if}
    {#if !draft.theirs}<button
        class="btn btn-main"
        disabled={!draft.isChanged}
        onclick={() => draft.save()}
      >
        {draft.base.Exact ? t`Save` : t`Save as a copy`}
      </button>{/if}
    <IconButton icon="close" label={t`Close`} onclick={close} />
  </header>
  <div class="work">
    {#if !draft.base.Exact}<p class="note is-warn">
        {t`Some bytes of this file don't fit its encoding, so your changes can only be saved as a copy. To edit the file itself, choose another encoding first.`}
      </p>{/if}
    <EncodingField
      used={draft.base.Encoding}
      isDoubtful={!draft.base.Exact}
      disabled={draft.isChanged}
      bind:chosen={() => draft.chosen, (name) => void draft.readAs(name)}
    />
    {#if draft.theirs}
      <p class="note is-warn" role="alert">
        {t`Somebody else has saved this file meanwhile. Take what you need from their text and save yours as the next version, or keep both as separate files.`}
      </p>
    {/if}
    {#if draft.copiedTo}<p class="note" role="alert">
        {t`The copy is in ${draft.copiedTo}, because it couldn't be saved beside the file.`}
      </p>{/if}
    <Problem error={draft.error} />
    <div class="panes">
      <div class="pane">
        {#if draft.theirs}<h3>{t`Your text`}</h3>{/if}
        {#key draft.readings}<div
            class="box"
            hidden={isPreviewing}
            {@attach (host: HTMLElement) => mountEditor(host, untrack(setup))}
          ></div>{/key}
        <!-- svelte-ignore a11y_no_noninteractive_tabindex (it scrolls) -->
        {#if isPreviewing}<div class="box" tabindex="0">
            <Rendered item={draft.item} text={draft.text} />
          </div>{/if}
      </div>
      {#if draft.theirs}
        <div class="pane">
          <h3>{t`Their text`}</h3>
          <div class="box"><TheirText before={draft.base.Text} after={draft.theirs.Text} /></div>
        </div>
      {/if}
    </div>
  </div>
  {#if draft.theirs || draft.error}
    <footer class="wrap">
      <button class="btn" onclick={() => saveBlob(new Blob([draft.text]), draft.item.name)}>
        {t`Download your text`}
      </button>
      {#if draft.needsUnicode}<button class="btn" onclick={() => draft.saveAsUnicode()}>
          {t`Save as UTF-8`}
        </button>
      {:else}
        <button class="btn" onclick={() => draft.saveCopy()}>{t`Save as a copy`}</button>
        {#if draft.theirs}<button class="btn btn-main" onclick={() => draft.save()}>
            {t`Save as the next version`}
          </button>{/if}
      {/if}
    </footer>
  {/if}
</dialog>

<style>
  footer {
    justify-content: end;
  }
  .work,
  .panes,
  .pane {
    display: flex;
    flex: 1;
    flex-direction: column;
    gap: var(--s2);
    min-block-size: 0;
    min-inline-size: 0;
  }
  .work {
    padding: 0 var(--s4) var(--s4);
  }
  .box {
    flex: 1 1 0;
    overflow: auto;
    border: 1px solid var(--line-control);
    border-radius: var(--radius-2);
    background: var(--sheet);
  }
  @media (width >= 640px) {
    .panes {
      flex-direction: row;
    }
  }
</style>
