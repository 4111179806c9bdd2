<!-- The cluster's warnings: each cause once, with its next step. -->
<script lang="ts">
  import { formatList } from '../../core/format';
  import { t } from '../../language/language';
  import Fold from '../../ui/Fold.svelte';
  import Icon from '../../ui/Icon.svelte';
  import type { Overview } from './cluster';
  import ServerText from './ServerText.svelte';

  const NAMED_MAX = 3;
  let { overview }: { overview: Overview } = $props();
  const causes = $derived(
    overview.causes.map((cause) =>
      cause.kind === 'one_copy' ? { ...cause, warnings: cause.warnings.map(namePool) } : cause,
    ),
  );

  /** No screen shows the number of a pool, so it is named after its datasources. */
  function namePool(numbered: string, index: number) {
    const { pools, datasources } = overview.status;
    const id = pools.filter(({ code }) => code.endsWith('+0'))[index]?.id;
    const names = datasources.filter(({ pool }) => pool === id).map(({ name }) => name);
    return names.length
      ? t`The storage of ${formatList(names)} keeps one copy: files are lost if a device fails.`
      : numbered;
  }
</script>

{#snippet lines(texts: string[])}
  {#each texts as text, index (index)}<p><ServerText {text} /></p>{/each}
{/snippet}

{#if causes.length}
  <ul class="plain" aria-label={t`Warnings`}>
    {#each causes as { warnings, next_step }, index (index)}
      <li class="line small">
        <Icon name="warn" small class="is-warn" />
        <div class="grow">
          {@render lines(warnings.slice(0, NAMED_MAX))}
          {#if warnings.length > NAMED_MAX}
            <Fold label={t`and ${warnings.length - NAMED_MAX} more`}>
              {@render lines(warnings.slice(NAMED_MAX))}
            </Fold>
          {/if}
          {#if next_step}<p class="soft">{t`Next step:`} <ServerText text={next_step} /></p>{/if}
        </div>
      </li>
    {/each}
  </ul>
{/if}
