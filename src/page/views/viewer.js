// One file over its folder: what is in it, its versions with a way back, downloading and deleting it. The arrow keys go to the next one.
import { html } from 'htm/preact'
import { useEffect, useState } from 'preact/hooks'
import { addressOf } from '../content.js'
import { useNow } from '../live.js'
import { Act } from '../parts/act.js'
import { Dialog } from '../parts/dialog.js'
import { Icon } from '../parts/icon.js'
import { say, sayWrong } from '../parts/notice.js'
import { Preview } from '../parts/preview.js'
import { ask } from '../peer.js'
import { to } from '../place.js'
import { agoText, momentText, sizeText } from '../words.js'
import { LinkButton } from './links.js'

export function Viewer({ name, path, entries, entry, onClose }) {
  const file = [...path, entry.name].join('/')
  const [old, setOld] = useState()
  const shown = { folder: name, path: file, name: entry.name, cid: old?.cid ?? entry.cid }
  const download = addressOf(shown, { download: true })
  const files = entries.filter(({ type }) => type !== 'folder')
  const at = files.indexOf(entry)
  useEffect(() => {
    const press = ({ key, target }) => {
      const next = files[at + (key === 'ArrowRight' ? 1 : key === 'ArrowLeft' ? -1 : Number.NaN)]
      // They have a meaning of their own in films and sound.
      if (next && !target.closest('video, audio'))
        location.replace(`${to('folders', name, ...path)}?${new URLSearchParams({ file: next.name })}`)
    }
    addEventListener('keydown', press)
    return () => removeEventListener('keydown', press)
  }, [entry])
  const remove = async () => {
    await ask('folder/delete', { name, file })
    onClose()
    say(`${entry.name} was deleted`, { action: { text: 'Undo', run: () => undelete(name, file).catch(sayWrong) } })
  }
  return html`
    <${Dialog} title=${entry.name} onClose=${onClose} wide>
      <div class="viewer">
        <${Preview} file=${shown} />
        <aside>
          <div class="buttons">
            ${download && html`<a class="button main" href=${download} download><${Icon} name="download" />Download</a>`}
            <${LinkButton} linkTo=${`${name}/${file}`} name=${entry.name} />
            <${Act} run=${remove}><${Icon} name="trash" />Delete<//>
          </div>
          <${Versions} name=${name} file=${file} entry=${entry} old=${old} show=${setOld} />
        </aside>
      </div>
    <//>
  `
}

/** What was there just before it was deleted is there again. */
async function undelete(name, file) {
  const [last] = await ask('folder/versions', { name, file, most: 1 })
  await ask('folder/restore', { name, file, atMs: justBefore(last.at) })
}

export const justBefore = (at) => new Date(at).getTime() - 1

const versionsShown = 100

function Versions({ name, file, entry, old, show }) {
  const now = useNow()
  const [changes, set] = useState([])
  useEffect(() => {
    ask('folder/versions', { name, file, most: versionsShown }).then(set, sayWrong)
  }, [file, entry.cid])
  const restore = async ({ at }) => {
    await ask('folder/restore', { name, file, atMs: new Date(at).getTime() })
    show(undefined)
    say(`${entry.name} is as it was ${momentText(at)}`)
  }
  const versions = changes.filter(({ cid }) => cid !== null)
  return html`
    <h3>Versions</h3>
    <ul class="versions">
      ${versions.map((one, index) => {
        const isNow = index === 0
        const isShown = isNow ? !old : old === one
        return html`
          <li key=${`${one.at} ${one.cid}`}>
            <button class="row" aria-pressed=${isShown} onClick=${() => show(isNow ? undefined : one)}>
              <span class="name">
                ${isNow ? 'Now' : agoText(one.at, now)}<small>${sizeText(one.size)}, by ${one.machine}</small>
              </span>
            </button>
            ${!isNow && isShown && html`<${Act} run=${() => restore(one)}>Restore<//>`}
          </li>
        `
      })}
    </ul>
  `
}
