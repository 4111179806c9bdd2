<!-- Changes the cluster. The server first says what the change would do, or why it refuses. -->
<script lang="ts">
  import { ApiError, messageOf } from '../../core/errors';
  import { formatDuration } from '../../core/format';
  import { debounced } from '../../core/forms';
  import { toast } from '../../core/overlays.svelte';
  import { resource } from '../../core/resource.svelte';
  import type { Schema } from '../../core/schema';
  import { t } from '../../language/language';
  import { fromServer } from '../../language/server';
  import Checkbox from '../../ui/Checkbox.svelte';
  import Outcome from '../../ui/Outcome.svelte';
  import Problem from '../../ui/Problem.svelte';
  import SelectField from '../../ui/SelectField.svelte';
  import TextField from '../../ui/TextField.svelte';
  import { send, skep } from '../calls';
  import ChangeDialog from '../ChangeDialog.svelte';
  import type { Action } from './actions';
  import { callOf, pathOf } from './cluster';

  type Result = Schema<'ClusterActionResult'>;

  let { label, name, text, field, confirmation, plan, onclose }: Action & { onclose: () => void } =
    $props();

  let value = $state(field?.value ?? '');
  let force = $state(false);

  const [action, words] = $derived(plan(String(value ?? ''), force));
  const isComplete = $derived(!field?.required || String(value ?? '') !== '');
  const calls = $derived([callOf(action)]);
  const trial = resource(async (signal) =>
    isComplete ? debounced<Result>(`${pathOf(action)}?dry_run=true`, action, signal) : undefined,
  );

  const textOf = ({ message }: Result) => messageOf(fromServer('cluster', message));
  const onsubmit = async () => toast(textOf(await send<Result>(calls)));
</script>

<ChangeDialog
  title="{label}: {name}"
  action={label}
  danger={!!confirmation}
  disabled={!isComplete || trial.loading || !!trial.error}
  command={skep(...words, ...(force ? ['--force'] : []))}
  {text}
  {confirmation}
  {calls}
  {onsubmit}
  values={[value]}
  {onclose}
>
  {#if field?.options}<SelectField
      label={field.label}
      options={field.options}
      bind:value
    />{:else if field}<TextField {...field} bind:value />{/if}
  {#if trial.error}<Problem error={trial.error} retry={trial.refresh} />
  {:else if trial.value}<Outcome>
      <b class="strong">{t`Preview`}:</b>
      <span dir="auto">{textOf(trial.value)}</span>
      {#if trial.value.estimate}
        {const { seconds, paused } = $derived(trial.value.estimate)}
        {seconds == null
          ? t`Moves have no speed limit, so the time depends on the disks and the network.`
          : t`That takes about ${formatDuration(seconds)} at the speed limit for moves, and longer if the hardware is slower.`}
        {#if paused}{t`Moves are paused now.`}{/if}
      {/if}
    </Outcome>{/if}
  {#if 'force' in action && (force || (trial.error instanceof ApiError && trial.error.status === 409))}<Checkbox
      label={t`Do it anyway, even if data is lost`}
      bind:checked={force}
    />{/if}
</ChangeDialog>
