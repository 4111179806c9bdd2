<!-- A form for settings that are read with GET and stored with PUT at the same path. -->
<script module lang="ts">
  import { SvelteSet } from 'svelte/reactivity';

  /** The paths of the forms that have not reached their height yet. */
  const loading = new SvelteSet<string>();
</script>

<script lang="ts">
  import { untrack, type Snippet } from 'svelte';
  import { get } from '../../core/api';
  import { fingerprintOf } from '../../core/forms';
  import { toast } from '../../core/overlays.svelte';
  import { resource } from '../../core/resource.svelte';
  import { route } from '../../core/router.svelte';
  import { t } from '../../language/language';
  import Loaded from '../../ui/Loaded.svelte';
  import Problem from '../../ui/Problem.svelte';
  import { refuseIfChanged, send, type Call } from '../calls';
  import Command from '../Command.svelte';
  import Unsaved from '../Unsaved.svelte';

  interface Props {
    title: string;
    action: string;
    path: string;
    fields: Snippet<[any]>;
  }
  let { title, action, path, fields }: Props = $props();

  let values = $state<object>();
  let shown: object;
  let saved = $state<string>();
  let error = $state.raw<unknown>();
  const stored = resource(async (signal) => {
    shown = await get<object>(path, { signal });
    values = structuredClone(shown);
    saved = fingerprintOf(shown);
    return true;
  });
  const calls = $derived<Call[]>([['PUT', path, values]]);
  const isEdited = $derived(fingerprintOf(values) !== saved);

  $effect(() => {
    if (stored.loading) untrack(() => loading.add(path));
    return () => loading.delete(path);
  });

  /** Goes to this form if the address names it, as in `?form=mail`. */
  function showIfNamed(form: HTMLFormElement) {
    if (!path.endsWith(`/${route.query.get('form')}`) || stored.loading || loading.size) return;
    form.scrollIntoView();
    form.querySelector('input')?.focus({ preventScroll: true });
  }

  async function save() {
    refuseIfChanged(shown, await get<object>(path));
    // Anything that is edited during the request is still unsaved.
    const sent = $state.snapshot(values);
    await send([['PUT', path, sent]]);
    saved = fingerprintOf(sent);
    shown = await get<object>(path);
  }

  function onsubmit(event: SubmitEvent) {
    event.preventDefault();
    error = undefined;
    save().then(
      () => toast(t`${title}: settings saved`),
      (failure) => (error = failure),
    );
  }
</script>

<form class="section form-width" aria-label={title} {onsubmit} {@attach showIfNamed}>
  <h2>{title}</h2>
  <Loaded resource={stored}>
    {@render fields(values)}
    <Problem {error} />
    <div class="line wrap">
      <button class={['btn', { 'btn-main': isEdited }]}>{action}</button>
      {#if isEdited}<Unsaved name={title} />{/if}
    </div>
    <Command {calls} />
  </Loaded>
</form>
