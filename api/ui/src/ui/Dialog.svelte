<script lang="ts">
  import type { Snippet } from 'svelte';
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
    children,
    footer,
  }: Props = $props();

  const id = $props.id();
  let isBusy = $state(false);
  let error = $state.raw<unknown>();

  async function submit(event: SubmitEvent) {
    event.preventDefault();
    if (event.target !== event.currentTarget || !onsubmit || isBusy || disabled) return;
    [isBusy, error] = [true, undefined];
    try {
      if ((await onsubmit()) !== false) onclose();
    } catch (failure) {
      error = failure;
    }
    isBusy = false;
  }
</script>

<dialog
  class={['dialog', wide && 'dialog-wide']}
  aria-labelledby="{id}-title"
  onclose={() => onclose()}
  {@attach modal}
>
  <header>
    <div class="grow">
      <h2 id="{id}-title">{title}</h2>
      {#if subtitle}<p class="small soft">{subtitle}</p>{/if}
    </div>
    <IconButton icon="close" label={t`Close`} onclick={() => onclose()} />
  </header>
  <form class="body" {id} onsubmit={submit}>
    {@render children?.()}
    {#if error}<div {@attach (note) => void note.scrollIntoView({ block: 'nearest' })}>
        <Problem {error} />
      </div>{/if}
  </form>
  {#if action || footer}
    <footer class="wrap">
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
  form {
    grid-template-columns: minmax(0, 1fr);
  }
  [aria-busy='true'] {
    cursor: progress;
    filter: saturate(0.5);
  }
</style>
