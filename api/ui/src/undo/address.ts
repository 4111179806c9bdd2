// The undo screen keeps its choices in its address, so that they survive a reload or a failed node.

export type UndoChoice = Partial<
  Record<'path' | 'since' | 'by' | 'link' | 'credential' | 'mend' | 'job', string>
>;

export const withoutEmpty = (values: Record<string, string | undefined>) =>
  new URLSearchParams(
    Object.entries(values).flatMap(([name, value]) => (value ? [[name, value]] : [])),
  ).toString();

export const undoUrl = (choice: UndoChoice = {}) => `/activity/undo?${withoutEmpty(choice)}`;
