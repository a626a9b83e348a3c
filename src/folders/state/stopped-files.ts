// Lists what the folder has although a nested ignore file names it. Such a path stays on every machine that has it, but
// its changes are no longer shared. Releases before 0.8.0 did not apply those files, so the user may not expect that.
import { posix } from 'node:path'
import type { CID } from 'multiformats/cid'
import { nestedFilesIn, nestedMatcher } from '../ignore/nested.ts'
import { MatchingRows, type RowQuery } from '../map/matching-rows.ts'
import type { Nodes } from '../map/nodes.ts'
import { candidatesOf } from '../map/shown.ts'

export class StoppedFiles {
  #rulesText = ''
  #rows: MatchingRows | undefined

  /** `rulesText` has the rules in force. A directory stands for all that is in it. */
  async in(nodes: Nodes, tree: CID | undefined, rulesText: string): Promise<IteratorObject<string>> {
    if (rulesText !== this.#rulesText) {
      const query = queryFor(rulesText)
      this.#rulesText = rulesText
      this.#rows = query && new MatchingRows(query)
    }

    const rows = await this.#rows?.in(nodes, tree)
    return rows?.keys() ?? [].values()
  }
}

/** Undefined if there are no nested rules. */
function queryFor(text: string): RowQuery | undefined {
  const files = nestedFilesIn(text)
  if (files.length === 0) return undefined

  const ignores = nestedMatcher(files)
  const directories = new Set(files.map(({ path }) => posix.dirname(path)))
  const leadingThere = new Set([...directories].flatMap(withAncestors))

  return {
    matches(path, row) {
      const isFolder = candidatesOf([path, row])[0]?.item.type === 'folder'
      return ignores(isFolder ? `${path}/` : path)
    },
    enters: (path) => leadingThere.has(path) || withAncestors(path).some((above) => directories.has(above)),
  }
}

function withAncestors(path: string): string[] {
  return path.split('/').map((_name, at, names) => names.slice(0, at + 1).join('/'))
}
