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
  const mark = useLive(({ folders }) => folders?.find((one) => one.name === name)?.changes[0]?.at)
  const [deleted, receiver, set] = useNewest()
  const place = path.join('/')
  useEffect(() => {
    const asked = { name, most: 5_000, ...(place && { file: place }) }
    const isHere = (one) => !place || `${one.path}/`.startsWith(`${place}/`)
    ask('folder/versions', asked)
      .then((changes) => goneOf(changes.filter(isHere)))
      .then(receiver(), sayWrong)
  }, [name, place, mark])
  if (!deleted) return html`<p class="quiet" role="status">Loading the deleted files …</p>`
  if (deleted.length === 0)
    return html`<div class="empty"><${Icon} name="trash" size=${36} /><h2>Nothing was deleted</h2><p>Deleted files can be restored here for as long as the folder keeps versions.</p></div>`
  const restore = async (some) => {
    const paths = some.map((one) => one.path)
    const { done, failed } = await runBatch('folder/undelete', { name }, paths)
    const restored = new Set(done)
    set((all) => all.filter((one) => !restored.has(one.path)))
    if (done.length > 0)
      say(done.length === 1 ? `${done[0]} was restored` : `${counted(done.length, 'file')} were restored`)
    if (failed.length > 0)
      throw new Error(`${counted(failed.length, 'file')} could not be restored: ${failed[0].message}`)
  }
  return html`
    ${!isReadOnly && deleted.length > 1 && html`<p class="more"><${Act} run=${() => restore(deleted)}>Restore all ${counted(deleted.length, 'file')}<//></p>`}
    <ul class="card rows list">
      ${deleted.slice(0, shownMost).map(
        (one) => html`
          <li key=${one.path}>
            <div>
              <${Icon} name="trash" size=${22} />
              <span class="name">${one.path}<small>${agoText(one.at, now)}, by ${one.machine}</small></span>
              ${!isReadOnly && html`<${Act} run=${() => restore([one])}>Restore<//>`}
            </div>
          </li>`,
      )}
    </ul>
    ${deleted.length > shownMost && html`<p class="quiet">And ${deleted.length - shownMost} more.</p>`}
  `
}

/** Returns the deletions that are the latest change of their path. `changes` must be sorted newest first. */
function goneOf(changes) {
  const seen = new Set()
  return changes.filter(({ path, change }) => !seen.has(path) && seen.add(path) && change === 'deleted')
}
