<!-- Marks a form or draft as unsaved. While it is shown, the page asks before it leaves the screen. -->
<script module lang="ts">
  import { formatList } from '../core/format';
  import { confirm } from '../core/overlays.svelte';
  import { route } from '../core/router.svelte';
  import { t } from '../language/language';

  let marks: { name: string }[] = [];

  export const askToDiscard = (names: string[]) =>
    confirm({
      title: t`Discard your changes?`,
      text: t`Your changes to ${formatList(names.map((name) => t`“${name}”`))} haven't been saved.`,
      action: t`Discard changes`,
      danger: true,
    });

  const askAboutAll = () => askToDiscard(marks.map(({ name }) => name));
</script>

<script lang="ts">
  import State from './State.svelte';

  let { name }: { name: string } = $props();

  $effect(() => {
    const mark = { name };
    marks.push(mark);
    route.askToLeave = askAboutAll;
    return () => {
      marks = marks.filter((other) => other !== mark);
      if (!marks.length) route.askToLeave = undefined;
    };
  });
</script>

<svelte:window onbeforeunload={(event: Event) => event.preventDefault()} />

<State tone="warn" text={t`Not saved yet`} />
