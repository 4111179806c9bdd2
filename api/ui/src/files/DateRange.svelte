<!-- The first and the last day of a search, as `FROM..TO`. Either may be empty. -->
<script lang="ts">
  import { t } from '../language/language';

  let { range, onchange }: { range: string; onchange: (range: string) => void } = $props();

  const [from, to] = $derived(range.split('..'));
</script>

<span class="line" role="group" aria-label={t`Between two dates`}>
  <input
    class="chip"
    type="date"
    aria-label={t`First day`}
    max={to || '9999-12-31'}
    value={from}
    oninput={({ currentTarget }) => onchange(`${currentTarget.value}..${to}`)}
  />–<input
    class="chip"
    type="date"
    aria-label={t`Last day`}
    min={from}
    max="9999-12-31"
    value={to}
    oninput={({ currentTarget }) => onchange(`${from}..${currentTarget.value}`)}
  />
</span>

<style>
  .chip {
    min-block-size: 28px;
  }
</style>
