// The folders of the cluster that are not open on this machine. No event reports them, so they are polled.
import { useEffect, useState } from 'preact/hooks'
import { useCan, useLive, useNow } from '../live.js'
import { ask } from '../peer.js'

/** @typedef {import('../../../api/folders.ts').ListedFolder} ListedFolder */

const pollMs = 5_000

/** Undefined until the first answer. */
export function useOtherFolders() {
  /** @type {{ name: string }[] | undefined} */
  const openFolders = useLive((/** @type {{ folders?: { name: string }[] }} */ live) => live.folders)
  const [listedFolders, setListedFolders] = useState(/** @type {ListedFolder[] | undefined} */ (undefined))
  const now = useNow(pollMs)
  const hasFolders = useCan()('folder/ls')

  useEffect(() => {
    if (!hasFolders) return setListedFolders([])

    // Errors are ignored: `Frame` already shows a banner while the peer is unreachable. `partial` accepts an incomplete
    // list, because the status already says when too few machines answer to know all content.
    ask('folder/ls', { partial: true }).then(setListedFolders, () => {})
  }, [openFolders?.length, now, hasFolders])
  if (!listedFolders) return undefined

  const isOpen = (/** @type {string} */ name) => openFolders?.some((folder) => folder.name === name)
  const marked = listedFolders.map((folder) => {
    const hasNamesake = listedFolders.some((other) => other !== folder && other.name === folder.name)
    return { ...folder, hasNamesake }
  })
  // Keep the folders without a directory here that are not open. A name cannot tell whether a namesake is open, so keep
  // those too.
  return marked.filter(({ name, path, hasNamesake }) => path === null && (hasNamesake || !isOpen(name)))
}

/**
 * Returns the ID of the folder that the page shows as `name` if several folders have that name, and otherwise the
 * name. Some operations refuse an ambiguous name.
 * @param {string} name
 */
export async function exactName(name) {
  const all = /** @type {ListedFolder[]} */ (await ask('folder/ls', { partial: true }))
  const namesakes = all.filter((folder) => folder.name === name)
  if (namesakes.length <= 1) return name

  // The page shows the folder that is open here, which has a file count. Of several, it shows the one with a directory.
  const openFolders = namesakes.filter(({ files }) => files !== null)
  const shownFolder = openFolders.length > 1 ? openFolders.find(({ path }) => path !== null) : openFolders[0]
  return shownFolder?.id || name
}
