// Inviting a friend's machine: which folders become private, whether the rendezvous is used, and then the invite. No
// option is preselected. The dialog does what `potluck invite --friend` does.
import { html } from 'htm/preact'
import { useState } from 'preact/hooks'
import { Act } from '../parts/act.js'
import { useAnswer } from '../parts/answer.js'
import { Copy } from '../parts/copy.js'
import { Dialog } from '../parts/dialog.js'
import { Field, Option } from '../parts/fields.js'
import { Message } from '../parts/message.js'
import { rolesNotice, useRole } from '../parts/roles.js'
import { ask } from '../peer.js'
import { to } from '../place.js'
import { sentence } from '../words.js'
import { Consequences, useNames } from './folder-private.js'
import { ShareInstead, useNewMembers } from './invite.js'

/** @typedef {import('../../../api/cluster.ts').Invited} Invited */

/** @param {{ onClose: () => void }} props */
export function FriendDialog({ onClose }) {
  const [invited, setInvited] = useState(/** @type {Invited | undefined} */ (undefined))
  return html`
    <${Dialog} title="Invite a friend" onClose=${onClose}>
      ${invited ? html`<${Invite} ...${invited} />` : html`<${Questions} onInvited=${setInvited} />`}
    <//>`
}

/** @param {{ onInvited: (invited: Invited) => void }} props */
function Questions({ onInvited }) {
  /** @type {ReturnType<typeof useAnswer<import('../../../api/cluster.ts').FriendPreview>>} */
  const { value: preview, error } = useAnswer('invite/preview')
  const { hasRoles } = useRole()
  const [friend, setFriend] = useState('')
  const [convert, setConvert] = useState(/** @type {string[]} */ ([]))
  const [isPublic, setPublic] = useState(false)

  if (error) return html`<p class="wrong" role="alert">${sentence(error.message)}</p>`
  if (!preview) return html`<p class="quiet" role="status">Checking your folders …</p>`

  const choose = (/** @type {string} */ name) => (/** @type {boolean} */ isChosen) =>
    setConvert(isChosen ? [...convert, name] : convert.filter((other) => other !== name))
  const create = async () => {
    const rendezvous = isPublic ? 'public' : undefined
    onInvited(await ask('invite', { friend, convert, rendezvous }))
  }

  return html`
    <p>Your friend's machine keeps encrypted copies of your private folders, and cannot read them.</p>
    <${ShareInstead} />
    <${Field} label="Name of the friend or the house" value=${friend} onChange=${setFriend} />
    ${preview.folders.length > 0 && html`<p class="quiet">These folders get no copy there unless you make them private. That cannot be undone, and machines that join later read them only if you grant it.</p>`}
    ${preview.folders.map(
      ({ name, conversion, why }) => html`
        <${Option}
          label=${`Make ${name} private`}
          hint=${why && sentence(why)}
          disabled=${!conversion}
          checked=${convert.includes(name)}
          onChange=${choose(name)}
        />
        ${conversion && html`<${Consequences} ...${conversion} />`}`,
    )}
    ${
      preview.disclosure &&
      html`<${Option}
        label="Use the public rendezvous"
        hint=${`It connects two houses without an open port. ${sentence(preview.disclosure)}`}
        checked=${isPublic}
        onChange=${setPublic}
      />`
    }
    ${!hasRoles && html`<p class="banner care">${rolesNotice}</p>`}
    <${Act} class="main" disabled=${friend.trim() === ''} run=${create}>Create the invite<//>
    ${convert.length > 0 && html`<p class="quiet">Encrypting a large folder takes a while. Keep the page open until it is done.</p>`}`
}

/** @param {Invited} props */
function Invite({ line, note, warning, folders = [], withoutRendezvous = [] }) {
  const joinedNames = useNewMembers()
  const names = useNames()

  if (joinedNames.length > 0)
    return html`
      <p role="status"><strong>${joinedNames.join(', ')} has joined.</strong> After a fire, only a recovery kit opens the copies there.</p>
      <a class="button main" href=${to('home', 'kits')}>Print a recovery kit</a>`

  return html`
    <p>Send this invite privately. While this machine is on, your friend runs it in a terminal, or pastes it under “Join a cluster”. It admits one machine within two days.</p>
    <${Copy} text=${`potluck setup --invite ${line}`} what="Command" />
    ${folders.map(({ name, private: isPrivate, why }) =>
      isPrivate
        ? html`<p class="quiet wraps"><bdi>${name}</bdi> is now private.</p>`
        : html`<p class="banner care"><bdi>${name}</bdi> is not private, and gets no copy there. ${why && sentence(why)}</p>`,
    )}
    ${withoutRendezvous.length > 0 && html`<p class="banner">Set “Connect without an open port” in the settings of ${names(withoutRendezvous)} too, to reach your friend while this machine is off.</p>`}
    ${warning && html`<p class="banner care"><${Message} text=${warning} /></p>`}
    ${note && html`<p class="banner"><${Message} text=${note} /></p>`}`
}
