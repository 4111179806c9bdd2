<!-- The shares that a hand-over has ended. -->
<script lang="ts">
  import type { Schema } from '../../core/schema';
  import { t } from '../../language/language';
  import Dialog from '../../ui/Dialog.svelte';
  import Outcome from '../../ui/Outcome.svelte';
  import HandedShares from './HandedShares.svelte';

  interface Props {
    title: string;
    shares: Schema<'skepReportedShare'>[];
    onclose: () => void;
  }
  let { title, shares, onclose }: Props = $props();
</script>

<Dialog {title} action={t`Done`} finished onsubmit={() => true} {onclose}>
  <!-- svelte-ignore a11y_no_noninteractive_tabindex (the keyboard must be able to scroll it) -->
  <section tabindex="0">
    <h3>{t`Shares that no longer work`}</h3>
    <HandedShares label={t`Shares that no longer work`} {shares} />
  </section>
  {#if shares.some(({ Reason }) => Reason !== 'no_heir')}
    <Outcome>
      {t`With access to its items, the new owner can open a share again by changing its expiry date.`}
    </Outcome>
  {/if}
</Dialog>
