// Git's lock files and temporary files belong to one process on one machine. On any other they would only block git.
// Pure.

/** `.git/`, or the directory of a submodule or worktree in it. */
const gitDirectory = String.raw`\.git/((modules|worktrees)/.+/)?`

const transient = new RegExp(
  [
    // Lock files and the PID of `git gc`, inside a git directory.
    String.raw`${gitDirectory}((index|config|shallow|gc\.pid|gc\.log|next-index-\d+|(refs|logs|objects)/.+)\.lock|gc\.pid)(/|$)`,
    // A bare repository can have any name, so these are recognized anywhere.
    String.raw`(^|/)(([A-Z_]+_)?HEAD\.lock|packed-refs\.(lock|new)|refs/(heads|tags|remotes)/.+\.lock)(/|$)`,
    // Objects and packs that are still being written.
    String.raw`(^|/)objects/(tmp_objdir-|[0-9a-f]{2}/tmp_obj_|pack/(tmp_(pack|idx|rev)_|\.tmp-\d+-pack))`,
  ].join('|'),
)

export function isGitTransient(path: string): boolean {
  return transient.test(path)
}
