<script lang="ts">
  import { onMount, type Snippet } from 'svelte';
  import { t } from '../language/language';
  import IconButton from './IconButton.svelte';
  import { modal } from './modal';
  import Problem from './Problem.svelte';

  interface Props {
    title: string;
    subtitle?: string;
    /** The label of the main button. */
    action?: string;
    /** Closes the dialog, unless it throws or returns false. */
    onsubmit?: () => unknown;
    onclose: () => void;
    disabled?: boolean;
    danger?: boolean;
    wide?: boolean;
    /** Hides "Cancel", because the change has been made. */
    finished?: boolean;
    /** The form's values. While they differ from the first ones, only "Cancel" closes unasked. */
    values?: unknown;
    children?: Snippet;
    footer?: Snippet;
  }
  let {
    title,
    subtitle,
    action,
    onsubmit,
    onclose,
    disabled,
    danger,
    wide,
    finished,
    values,
    children,
    footer,
  }: Props = $props();

  const id = $props.id();
  let isBusy = $state(false);
  let error = $state.raw<unknown>();
  let dialog: HTMLDialogElement;
  let isAsking = $state(false);
  let firstValues = '';
  // Fields may fill in their defaults while they mount.
  onMount(() => void (firstValues = JSON.stringify(values)));

  /** A name that was typed into a picker, but not chosen, is an edit too. */
  const isEdited = () =>
    values !== undefined &&
    !finished &&
    (JSON.stringify(values) !== firstValues || !!dialog.querySelector('[role=combobox]:invalid'));

  function dismiss() {
    if (!isEdited()) return onclose();
    // Browsers do not let a page prevent a second Escape.
    if (!dialog.open) dialog.showModal();
    isAsking = true;
  }

  function oncancel(event: Event) {
    if (event.target !== dialog || !isEdited()) return;
    event.preventDefault();
    isAsking = true;
  }

  async function submit(event: SubmitEvent) {
    event.preventDefault();
    if (event.target !== event.currentTarget || !onsubmit || isBusy || disabled) return;
    [isBusy, error] = [true, undefined];
    isAsking = false;
    try {
      if ((await onsubmit()) !== false) onclose();
    } catch (failure) {
      error = failure;
    }
    isBusy = false;
  }
</script>

<svelte:window
  onbeforeunload={(event) => {
    if (isEdited()) event.preventDefault();
  }}
/>

<dialog
  bind:this={dialog}
  class={['dialog', wide && 'dialog-wide']}
  aria-labelledby="{id}-title"
  onclose={dismiss}
  {oncancel}
  {@attach modal}
>
  <header>
    <div class="grow">
      <h2 id="{id}-title">{title}</h2>
      {#if subtitle}<p class="small soft">{subtitle}</p>{/if}
    </div>
    <IconButton icon="close" label={t`Close`} onclick={dismiss} />
  </header>
  <form class="body" {id} onsubmit={submit}>
    {@render children?.()}
    {#if error}<div {@attach (note) => void note.scrollIntoView({ block: 'nearest' })}>
        <Problem {error} />
      </div>{/if}
  </form>
  {#if action || footer}
    <footer class="wrap">
      {#if isAsking && !finished}<p class="note is-warn" role="alert">
          <span class="grow">{t`Your changes aren’t saved.`}</span>
          <button class="btn btn-s" type="button" onclick={() => onclose()}>
            {t`Discard changes`}
          </button>
        </p>{/if}
      {@render footer?.()}
      <span class="grow"></span>
      {#if action}
        {#if !finished}<button class="btn" type="button" onclick={() => onclose()}>
            {t`Cancel`}
          </button>{/if}
        <button
          class={['btn btn-main', danger && 'btn-danger']}
          type="submit"
          form={id}
          {disabled}
          aria-busy={isBusy}
        >
          {action}
        </button>
      {/if}
    </footer>
  {/if}
</dialog>

<style>
  h2 {
    overflow-wrap: anywhere;
  }
  .note {
    flex-basis: 100%;
  }
  form {
    grid-template-columns: minmax(0, 1fr);
  }
  [aria-busy='true'] {
    cursor: progress;
    filter: saturate(0.5);
  }
</style>
