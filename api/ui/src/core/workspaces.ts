import { setLanguage } from '../language/language';
import { get } from './api';
import { setNodes } from './nodes.svelte';
import type { Schema } from './schema';
import { session } from './session.svelte';

/** Reads the person, their workspaces and the cluster's nodes again. */
export async function refreshWorkspaces() {
  const start = await get<Schema<'skepStart'>>('/a/skep/start');
  setNodes(start.Nodes);
  if (start.Languages) showFace(start, { isFirst: !session.user.id });
  Object.assign(session.user, {
    id: start.Uuid,
    login: start.Login,
    name: start.DisplayName || start.Login,
    admin: start.IsAdmin,
    isExternal: start.IsExternal ?? false,
    mayCreateCells: start.MayCreateCells ?? true,
    quotaBytes: Number(start.QuotaBytes),
  });
  session.office = start.Office;
  session.duties = start.Duties ?? [];
  session.organisation.name = start.Organisation.Name ?? '';
  session.organisation.logo = start.Organisation.Logo ?? '';
  const workspaces = start.Workspaces.map((sent) => ({
    id: sent.Uuid,
    slug: sent.Slug,
    label: sent.Label || sent.Slug,
    description: sent.Description,
    isCell: sent.IsCell,
    isMine: sent.IsMine,
    isPersonal: sent.IsPersonal,
    defaultRights: sent.DefaultRights,
    canEdit: sent.CanEdit,
    skipRecycle: sent.SkipRecycle,
    hasChat: sent.HasChat,
  })).sort((a, b) => a.label.localeCompare(b.label));
  // An unchanged workspace keeps its identity, so that screens that depend on it do not reload.
  const known = new Map(session.workspaces.map((old) => [JSON.stringify(old), old]));
  session.workspaces = workspaces.map((fresh) => known.get(JSON.stringify(fresh)) ?? fresh);
}

/** Applies the links, the colour and the languages. */
function showFace(start: Schema<'skepStart'>, { isFirst }: { isFirst: boolean }) {
  session.links = start.Organisation.Links ?? [];
  session.organisation.language = start.Organisation.Language ?? '';
  session.languages = start.Languages;
  const { style } = document.documentElement;
  for (const name of [...style]) if (name.startsWith('--own-')) style.removeProperty(name);
  for (const [name, value] of Object.entries(start.Shades)) style.setProperty(name, value);
  // Later, a reload could interrupt an edit, and a slow answer could undo a new choice.
  if (!isFirst) return;
  session.language = start.Language;
  setLanguage(session.language, session.organisation.language);
}
