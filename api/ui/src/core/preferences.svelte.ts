import { recall, remember } from './storage';

export const preferences = $state({
  theme: 'system' as 'system' | 'light' | 'dark',
  density: 'auto' as 'auto' | 'comfortable' | 'compact' | 'touch',
  view: 'list' as 'list' | 'grid',
  foldersFirst: true,
  /** The hidden columns of lists, by the kind of workspace. */
  hiddenColumnsIn: { home: [] as string[], cell: [] as string[], workspace: [] as string[] },
  closedSections: [] as string[],
  ...recall('preferences', {}),
});

export function applyPreferences() {
  const { dataset } = document.documentElement;
  dataset.theme = preferences.theme;
  if (preferences.density === 'auto') delete dataset.density;
  else dataset.density = preferences.density;
  remember('preferences', preferences);
}
