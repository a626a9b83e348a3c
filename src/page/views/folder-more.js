// What is rarely done with a folder: changing its retention period, or ending it, here or everywhere. Nothing of it deletes a file from a disk.
import { html } from 'htm/preact'
import { useState } from 'preact/hooks'
import { Act } from '../parts/act.js'
import { Dialog } from '../parts/dialog.js'
import { Icon } from '../parts/icon.js'
import { say } from '../parts/notice.js'
import { ask } from '../peer.js'
import { go, to } from '../place.js'

function Retention({ name, keep, keepLimit, onSaved }) {
  const [typed, type] = useState(keep)
  const save = async () => {
    const saved = await ask('folder/set', { name, keepMs: typed })
    onSaved()
    say(`${name}: versions are kept for ${saved.keep}`)
  }
  return html`
    <form class="retention" onSubmit=${(event) => event.preventDefault()}>
      <h3><label for="keep">Keep earlier versions for</label></h3>
      <p>Older versions and deleted files are removed permanently, on all machines.</p>
      ${keepLimit && html`<p class="banner care">Only ${keepLimit.keep} until potluck is updated on ${keepLimit.machines.join(', ')}.</p>`}
      <div class="buttons">
        <input id="keep" type="text" placeholder="90 days" value=${typed} onInput=${(event) => type(event.target.value)} />
        <${Act} run=${save}>Save<//>
      </div>
    </form>
  `
}

export function FolderMore({ folder: { name, path, keep, keepLimit } }) {
  const [shown, show] = useState()
  const end = (operation, text) => async () => {
    await ask(operation, { name })
    go(to('folders'))
    say(text)
  }
  const close = () => show(undefined)
  return html`
    <button class="bare" aria-label="More" onClick=${() => show('all')}><${Icon} name="more" /></button>
    ${
      shown === 'all' &&
      html`<${Dialog} title=${name} onClose=${close}>
        <p class="quiet">${path === '' ? 'It has no directory on this machine' : `On this machine it is in ${path}`}</p>
        <${Retention} name=${name} keep=${keep} keepLimit=${keepLimit} onSaved=${close} />
        <h3>Close it on this machine</h3>
        <p>It changes here no longer when others change it. The files stay in their place, and on the other machines all goes on.</p>
        <${Act} run=${end('folder/close', `${name} is closed here; its files stay`)}>Close it here<//>
        <h3>End it everywhere</h3>
        <p>No machine follows the others any more, and earlier versions go. The files stay on every machine that has them.</p>
        <button class="danger" onClick=${() => show('end')}>End it on all machines …</button>
      <//>`
    }
    ${
      shown === 'end' &&
      html`<${Dialog} title=${`End ${name} on all machines?`} onClose=${close}>
        <p>Its earlier versions and deleted files go with it, and cannot be brought back. What is in it now stays on every machine that has it.</p>
        <div class="buttons">
          <${Act} class="danger" run=${end('folder/rm', `${name} was ended; its files stay`)}>End it<//>
          <button onClick=${close}>Cancel</button>
        </div>
      <//>`
    }
  `
}
