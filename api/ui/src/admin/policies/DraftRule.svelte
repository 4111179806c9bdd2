<!-- An unsaved rule, with what it would have done to the audited requests of the last day. -->
<script lang="ts">
  import { query } from '../../core/api';
  import { formatNumber, formatWhen, plural } from '../../core/format';
  import { nowSeconds } from '../../core/forms';
  import { resource } from '../../core/resource.svelte';
  import type { Schema } from '../../core/schema';
  import Fold from '../../ui/Fold.svelte';
  import Icon from '../../ui/Icon.svelte';
  import Problem from '../../ui/Problem.svelte';
  import { send, type Call } from '../calls';
  import Command from '../Command.svelte';
  import { groupWith, type Draft } from './rules';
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
</script>

<section
  class="rule is-draft"
  aria-label="Draft"
  {@attach (box) => void box.scrollIntoView({ block: 'center' })}
>
  <h2>{draft.rule.description} <span class="chip chip-flat">draft</span></h2>
  <RuleSentence rule={draft.rule} onclick={onedit} />
  <div class="tried">
    <Icon name="info" small />
    <span class="grow" role="status">
      {#if trial.value}
        {const { Refused, Allowed, Unchanged, Complete } = $derived(trial.value)}
        Would have blocked <b class="strong">{formatNumber(Refused.Count)}</b>
        {#if Allowed.Count}and allowed <b class="strong">{formatNumber(Allowed.Count)}</b>{/if}
        of {plural(Refused.Count + Allowed.Count + Unchanged.Count, 'audited request')}
        {Complete ? 'since yesterday' : 'from a part of the last day'}
      {:else}{trial.error ? 'The rule couldn’t be tried.' : 'Trying the rule…'}{/if}
    </span>
    <button class="btn btn-s" onclick={onclose}>Discard</button>
    <button
      class="btn btn-s btn-main"
      onclick={() => send(calls).then(onclose, (failure) => (error = failure))}
    >
      Save rule
    </button>
  </div>
  <div class="section">
    <Problem error={error ?? trial.error} />
    {#if examples.length}<Fold label="Examples">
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
