// Reads the names of folders and machines as people type them. Names that were already valid keep their meaning.

/** Removes what shell completion adds to a name: `./photos/` is `photos`. A valid name is never changed. */
export function folderName(text: string): string {
  return text.replace(/^(\.\/+)+/, '').replace(/(?<!\/)\/+$/, '') || text
}
