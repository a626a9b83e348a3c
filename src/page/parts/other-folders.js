// The folders of the cluster that are not open on this machine. No event reports them, so they are polled.
import { useEffect, useState } from 'preact/hooks'
import { useLive, useNow } from '../live.js'
import { ask } from '../peer.js'

/** @typedef {import('../../api/folders.ts').ListedFolder} ListedFolder */

const pollMs = 5_000

/** Undefined until the first answer. */
export function useOtherFolders() {
  /** @type {{ name: string }[] | undefined} */
  const open = useLive((/** @type {{ folders?: { name: string }[] }} */ live) => live.folders)
  const [known, setKnown] = useState(/** @type {ListedFolder[] | undefined} */ (undefined))
  const now = useNow(pollMs)
  useEffect(() => {
    // While the peer is away, the frame says so.
    ask('folder/ls').then(setKnown, () => {})
  }, [open?.length, now])
  return known?.filter(({ name, path }) => path === null && !open?.some((one) => one.name === name))
}
