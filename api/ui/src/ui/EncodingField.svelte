<!-- Lets a person correct a guessed code page. It shows nothing for Unicode, which is no guess. -->
<script lang="ts">
  import { t } from '../language/language';

  interface Props {
    /** The encoding in which the text was read. */
    used: string;
    /** The person's choice, or an empty string. */
    chosen: string;
    /** The choices, unless they are those in which the server reads texts. */
    offered?: string[];
  }
  let { used, chosen = $bindable(), offered }: Props = $props();

  const OFFERED = [
    'UTF-8',
    ...Array.from({ length: 9 }, (_, index) => `windows-${1250 + index}`),
    ...'windows-874 macintosh ISO-8859-2 ISO-8859-15 KOI8-U IBM866'.split(' '),
    ...'Shift_JIS EUC-JP GBK Big5 EUC-KR'.split(' '),
  ];
</script>

{#if chosen || !used.startsWith('UTF')}
  <label class="line wrap small soft">
    {t`Wrong letters? Choose another encoding:`}
    <select class="chip" bind:value={() => chosen || used, (name: string) => (chosen = name)}>
      {#each new Set([...(offered ?? OFFERED), used]) as name (name)}<option>{name}</option>{/each}
    </select>
  </label>
{/if}

<style>
  select {
    min-block-size: 28px;
  }
</style>
