<!-- Asks for the encoding of an archive's names. Each choice shows what it makes of one of them. -->
<script lang="ts">
  import { t } from '../../language/language';
  import Field from '../../ui/Field.svelte';
  import { decodeNames, NAME_ENCODINGS, type StoredName } from './archive-names';

  let { example, chosen = $bindable() }: { example: StoredName; chosen: string } = $props();

  /** The part of a long path around its first special letter. */
  const shown = (encoding: string) =>
    /[^/\\]{0,15}?[^ -~].{0,30}/u.exec(decodeNames([example], encoding)[0])?.[0];
</script>

<Field
  label={t`Encoding of the names`}
  hint={t`The names in this archive aren’t Unicode. Choose the line that reads correctly.`}
>
  <select class="input" bind:value={chosen}>
    <option value="" disabled>{t`Choose…`}</option>
    {#each NAME_ENCODINGS as name (name)}<option value={name}>{name}: {shown(name)}</option>{/each}
  </select>
</Field>
