// The folders of the cluster that are not open on this machine. No event reports them, so they are polled.
import { useEffect, useState } from 'preact/hooks'
import { useLive, useNow } from '../live.js'
import { ask } from '../peer.js'

/** @typedef {import('../../../api/folders.ts').ListedFolder} ListedFolder */

const pollMs = 5_000

/** Undefined until the first answer. */
export function useOtherFolders() {
  /** @type {{ name: string }[] | undefined} */
  const open = useLive((/** @type {{ folders?: { name: string }[] }} */ live) => live.folders)
  const [known, setKnown] = useState(/** @type {ListedFolder[] | undefined} */ (undefined))
  const now = useNow(pollMs)

  useEffect(() => {
    // Errors are ignored: `Frame` already shows a banner while the peer is unreachable. The verdict says when
    // too few machines answer to know all content.
    ask('folder/ls', { partial: true }).then(setKnown, () => {})
  }, [open?.length, now])
  if (!known) return undefined

  const isOpen = (/** @type {string} */ name) => open?.some((folder) => folder.name === name)
  const marked = known.map((folder) => {
    const hasNamesake = known.some((other) => other !== folder && other.name === folder.name)
    return { ...folder, hasNamesake }
  })
  return marked.filter(({ name, path, hasNamesake }) => path === null && (hasNamesake || !isOpen(name)))
}

/**
 * Returns the ID of the folder that the page shows as `name` if several folders have that name, and otherwise the
 * name. Some operations refuse an ambiguous name.
 * @param {string} name
 */
export async function exactName(name) {
  const all = /** @type {ListedFolder[]} */ (await ask('folder/ls', { partial: true }))
  const named = all.filter((folder) => folder.name === name)
  if (named.length <= 1) return name

  const open = named.filter(({ files }) => files !== null)
  const shown = open.length > 1 ? open.find(({ path }) => path !== null) : open[0]
  return shown?.id || name
}
