<!-- The subtitles of "film.mp4" are the files beside it named like "film.srt" or "film.de.vtt". -->
<script lang="ts">
  import { untrack } from 'svelte';
  import { resource } from '../../core/resource.svelte';
  import { locale, t } from '../../language/language';
  import { readText } from '../content';
  import { parentOf, splitName, type Item } from '../item';

  let { video, neighbours }: { video: Item; neighbours: Item[] } = $props();

  const TRACKS_MAX = 16;
  const ENDING = /^(?:\.([a-z]{2,3}(?:-[a-z]{2})?))?\.(?:vtt|srt)$/i;
  const languages = new Intl.DisplayNames(locale, { type: 'language' });

  // The files are chosen once, so that a change in the folder does not reset the viewer's choice.
  const files = untrack(() => {
    const base = `${parentOf(video.path)}/${splitName(video).stem}`;
    const found = neighbours.flatMap((item) => {
      const ending = item.path.startsWith(base) && ENDING.exec(item.path.slice(base.length));
      return ending && !item.isFolder ? { item, language: ending[1] as string | undefined } : [];
    });
    return found.slice(0, TRACKS_MAX);
  });

  const texts = resource((signal) =>
    Promise.all(files.map(({ item }) => readText(item, signal).catch(() => null))),
  );

  /** SubRip differs from WebVTT by its missing first line and by the commas in its times. */
  const asWebVtt = (text: string) =>
    text.startsWith('WEBVTT')
      ? text
      : `WEBVTT\n\n${text.replace(/^.*-->.*$/gm, (times) => times.replaceAll(',', '.'))}`;

  const showing = (text: string) => (track: HTMLTrackElement) => {
    const url = URL.createObjectURL(new Blob([asWebVtt(text)], { type: 'text/vtt' }));
    track.src = url;
    return () => URL.revokeObjectURL(url);
  };
</script>

{#each files as { language }, index}
  {const text = $derived(texts.value?.[index])}
  {#if text}<track
      kind="subtitles"
      srclang={language}
      label={language ? languages.of(language) : t`Subtitles`}
      default={index === 0}
      {@attach showing(text)}
    />{/if}
{/each}
