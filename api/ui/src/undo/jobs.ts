import { get, pause, post, put } from '../core/api';
import type { Schema } from '../core/schema';

export type UndoReport = Schema<'UndoReport'>;

const POLL_MS = 400;

export const isRunning = ({ Status }: UndoReport) => ['Queued', 'Running'].includes(Status);

export const hasChanges = ({ Undeleted, Reverted, MovedBack, Recycled }: UndoReport) =>
  Undeleted + Reverted + MovedBack + Recycled > 0;

export const startUndo = (request: object) => post<UndoReport>('/a/skep/undo', request);

export const stopUndo = (JobId: string) => put('/a/jobs/user', { Cmd: 'Stop', JobId });

export const readUndo = (id: string, signal: AbortSignal) =>
  get<UndoReport>(`/a/skep/undo/${encodeURIComponent(id)}`, { signal });

/** Waits for a preview. Its job is stopped if nobody waits for it any more. */
export async function previewUndo(request: object, signal: AbortSignal) {
  let report = await startUndo({ ...request, DryRun: true });
  try {
    while (isRunning(report)) {
      await pause(POLL_MS);
      signal.throwIfAborted();
      report = await readUndo(report.Id, signal);
    }
  } finally {
    if (isRunning(report)) stopUndo(report.Id).catch(() => {});
  }
  if (report.Status !== 'Finished') throw new Error(report.Message);
  return report;
}
