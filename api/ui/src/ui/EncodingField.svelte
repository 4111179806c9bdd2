<!-- Lets a person correct a guessed code page. It shows nothing for Unicode, which is no guess. -->
<script lang="ts">
  import { t } from '../language/language';

  interface Props {
    /** The encoding in which the text was read. */
    used: string;
    /** The person's choice, or an empty string. */
    chosen: string;
    /** Shows the field for Unicode too. */
    isDoubtful?: boolean;
    disabled?: boolean;
  }
  let { used, chosen = $bindable(), isDoubtful, disabled }: Props = $props();

  const OFFERED = [
    'UTF-8',
    ...Array.from({ length: 9 }, (_, index) => `windows-${1250 + index}`),
    ...'windows-874 macintosh ISO-8859-2 ISO-8859-15 KOI8-U IBM866'.split(' '),
    ...'Shift_JIS EUC-JP GBK Big5 EUC-KR'.split(' '),
  ];
  const isGuess = $derived(!chosen && !used.startsWith('UTF'));
</script>

{#if isGuess || chosen || isDoubtful}
  <label class="line wrap small soft">
    {#if isGuess}{t`The encoding is a guess.`}{/if}
    {t`Wrong letters? Choose another encoding:`}
    <select
      class="chip"
      {disabled}
      bind:value={() => chosen || used, (name: string) => (chosen = name)}
    >
      {#each new Set([...OFFERED, used]) as name (name)}<option>{name}</option>{/each}
    </select>
  </label>
{/if}

<style>
  select {
    min-block-size: 28px;
  }
</style>
