<!-- An unsaved rule, with what it would have done to the audited requests of the last day. -->
<script lang="ts">
  import { query } from '../../core/api';
  import { formatNumber, formatWhen, plural } from '../../core/format';
  import { nowSeconds } from '../../core/forms';
  import { resource } from '../../core/resource.svelte';
  import type { Schema } from '../../core/schema';
  import { t } from '../../language/language';
  import Fold from '../../ui/Fold.svelte';
  import Icon from '../../ui/Icon.svelte';
  import Problem from '../../ui/Problem.svelte';
  import { send, type Call } from '../calls';
  import Command from '../Command.svelte';
  import Unsaved from '../Unsaved.svelte';
  import { checkGroup, groupWith, type Draft } from './rules';
  import RuleSentence from './RuleSentence.svelte';

  const DAY_SECONDS = 86_400;
  let { draft, onedit, onclose }: { draft: Draft; onedit: () => void; onclose: () => void } =
    $props();

  const calls = $derived<Call[]>([['PUT', '/a/policy', groupWith(draft)]]);
  const trial = resource((signal) =>
    query<Schema<'DryRunResponse'>>(
      '/a/skep/policy/try',
      { PolicyGroup: groupWith(draft), Since: nowSeconds() - DAY_SECONDS },
      { signal },
    ),
  );
  const examples = $derived(
    trial.value ? [...trial.value.Refused.Examples, ...trial.value.Allowed.Examples] : [],
  );
  let error = $state.raw<unknown>();

  async function save() {
    await checkGroup(draft.group);
    await send(calls);
  }
</script>

<section
  class="rule is-draft"
  aria-label={t`Draft`}
  {@attach (box) => void box.scrollIntoView({ block: 'center' })}
>
  <h2>{draft.rule.description} <Unsaved name={draft.rule.description} /></h2>
  <RuleSentence rule={draft.rule} onclick={onedit} />
  <div class="tried">
    <Icon name="info" small />
    <span class="grow" role="status">
      {#if trial.value}
        {const { Refused, Allowed, Unchanged, Complete } = $derived(trial.value)}
        <b class="strong">
          {t`Would have blocked ${formatNumber(Refused.Count)} of ${plural(Refused.Count + Allowed.Count + Unchanged.Count, 'audited request')} since yesterday.`}
        </b>
        {#if Allowed.Count}{t`It would have allowed ${formatNumber(Allowed.Count)} more.`}{/if}
        {#if !Complete}{t`Only a part of the day was tried.`}{/if}
      {:else}{trial.error ? t`The rule couldn’t be tried.` : t`Trying the rule…`}{/if}
    </span>
    <button class="btn btn-s" onclick={onclose}>{t`Discard`}</button>
    <button
      class="btn btn-s btn-main"
      onclick={() => save().then(onclose, (failure) => (error = failure))}
    >
      {t`Save rule`}
    </button>
  </div>
  <div class="section">
    <Problem error={error ?? trial.error} />
    {#if examples.length}<Fold label={t`Examples`}>
        {#each examples as line}<p class="small anywhere">
            {formatWhen(line.Ts)} · {line.UserName} · {line.Msg}
          </p>{/each}
      </Fold>{/if}
    <Command {calls} />
  </div>
</section>

<style>
  .section {
    grid-column: 1 / -1;
  }
</style>
