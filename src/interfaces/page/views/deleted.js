// The deleted files of a folder, newest first. They can be restored for as long as the folder keeps versions.
import { html } from 'htm/preact'
import { useEffect } from 'preact/hooks'
import { runBatch } from '../batch.js'
import { useLive, useNow } from '../live.js'
import { Act } from '../parts/act.js'
import { Icon } from '../parts/icon.js'
import { useNewest } from '../parts/newest.js'
import { say, sayWrong } from '../parts/notice.js'
import { ask } from '../peer.js'
import { agoText, counted } from '../words.js'

const shownMost = 200

export function Deleted({ name, path, isReadOnly }) {
  const now = useNow()
  const { deleted, restore } = useDeletedFiles(name, path.join('/'))

  if (!deleted) return html`<p class="quiet" role="status">Loading the deleted files …</p>`
  if (deleted.length === 0) return emptyState()

  const restoreAll = html`
    <p class="more"><${Act} run=${() => restore(deleted)}>Restore all ${counted(deleted.length, 'file')}<//></p>
  `
  const row = (file) => html`
    <li key=${file.path}>
      <div>
        <${Icon} name="trash" size=${22} />
        <span class="name">${file.path}<small>${agoText(file.at, now)}, by ${file.machine}</small></span>
        ${!isReadOnly && html`<${Act} run=${() => restore([file])}>Restore<//>`}
      </div>
    </li>
  `

  return html`
    ${!isReadOnly && deleted.length > 1 && restoreAll}
    <ul class="card rows list">${deleted.slice(0, shownMost).map(row)}</ul>
    ${deleted.length > shownMost && html`<p class="quiet">And ${deleted.length - shownMost} more.</p>`}
  `
}

const emptyState = () => html`
  <div class="empty">
    <${Icon} name="trash" size=${36} />
    <h2>Nothing was deleted</h2>
    <p>Deleted files can be restored here for as long as the folder keeps versions.</p>
  </div>
`

/** The deleted files below `directory`, undefined while loading. They are loaded again when the folder changes. */
function useDeletedFiles(name, directory) {
  const latestChangeTime = useLive(({ folders }) => folders?.find((folder) => folder.name === name)?.changes[0]?.at)
  const [deleted, receiver, setDeleted] = useNewest()

  useEffect(() => {
    const request = { name, most: 5_000, ...(directory && { file: directory }) }
    const isHere = (change) => !directory || `${change.path}/`.startsWith(`${directory}/`)
    ask('folder/versions', request)
      .then((changes) => currentDeletions(changes.filter(isHere)))
      .then(receiver(), sayWrong)
  }, [name, directory, latestChangeTime])

  const restore = async (files) => {
    const paths = files.map((file) => file.path)
    const { done, failed } = await runBatch('folder/undelete', { name }, paths)

    const restored = new Set(done)
    setDeleted((all) => all.filter((file) => !restored.has(file.path)))

    if (done.length === 1) say(`${done[0]} was restored`)
    if (done.length > 1) say(`${counted(done.length, 'file')} were restored`)
    if (failed.length > 0) {
      throw new Error(`${counted(failed.length, 'file')} could not be restored: ${failed[0].message}`)
    }
  }

  return { deleted, restore }
}

/** Returns the deletions that are the latest change of their path. `changes` must be sorted newest first. */
function currentDeletions(changes) {
  const seen = new Set()
  const gone = []

  for (const latest of changes) {
    if (seen.has(latest.path)) continue
    seen.add(latest.path)
    if (latest.change === 'deleted') gone.push(latest)
  }
  return gone
}
