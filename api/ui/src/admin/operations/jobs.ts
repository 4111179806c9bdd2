import { t } from '../../language/language';
import { asking } from '../menu';

/** The states of jobs and of their steps. */
export const STATES: Record<string, string> = {
  Queued: t`Queued`,
  Running: t`Running`,
  Finished: t`Finished`,
  Error: t`Error`,
  Interrupted: t`Interrupted`,
  Skipped: t`Not started`,
};

export const toneOf = (state: string) =>
  state === 'Finished' ? 'good' : state === 'Error' ? 'bad' : 'warn';

export const stopping = (JobId: string, name: string) =>
  asking({
    label: t`Stop job`,
    icon: 'pause',
    name,
    text: t`Steps that are already finished aren’t undone.`,
    call: ['PUT', '/a/jobs/user', { Cmd: 'Stop', JobId }],
  });
