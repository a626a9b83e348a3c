// Says why content could not be opened, and offers what may help: a ticket's password, asking outside the cluster, or
// another attempt.
import { html } from 'htm/preact'
import { useEffect, useState } from 'preact/hooks'
import { after } from '../../clock.js'
import { useCan, useIsHub, useIsOpenPeer } from '../../live.js'
import { Act } from '../../parts/act.js'
import { Field, Form } from '../../parts/fields.js'
import { Message } from '../../parts/message.js'
import { ask } from '../../peer.js'
import { go, to } from '../../place.js'
import { isAddress } from './addresses.js'

/** @typedef {import('./item.js').Request} Request */
/** @typedef {{ request: Request, isTicket: boolean, isPinned: boolean, onAmend: (change: Partial<Request>) => void }} Attempt */
/** @typedef {Attempt & { error: Error & { code?: string } }} Props */

const notFoundCodes = ['NO_PROVIDERS', 'IPNS_NOT_FOUND', 'REF_NOT_FOUND', 'PINS_UNREACHED']

const hubTitle = 'This hub does not have it, and cannot read what your other machines hold'

/** A search gives up only after half a minute. Members that have the content answer long before this. */
const offerAfterMs = 2_000

/** @param {Attempt} attempt */
function useMayBeOutside({ request, isTicket, isPinned }) {
  return !useIsOpenPeer() && !isTicket && !isPinned && !request.public && isAddress(request.ref)
}

/** @param {Attempt} props */
export function Looking(props) {
  const mayBeOutside = useMayBeOutside(props)
  const isHub = useIsHub()
  const [isSlow, setSlow] = useState(false)
  useEffect(() => after(offerAfterMs, () => setSlow(true)), [])

  if (isSlow && mayBeOutside)
    return html`<${AskOutside} ...${props} title=${isHub ? hubTitle : 'None of your machines has offered this so far'} />`
  return html`<p class="quiet" role="status">Looking for it …</p>`
}

/** @param {Props} props */
export function NotOpened(props) {
  const { error, request, isTicket, isPinned, onAmend } = props
  const mayBeOutside = useMayBeOutside(props)
  const can = useCan()
  const isHub = useIsHub()

  if (error.code === 'LINK_PASSWORD') return html`<${Password} ...${props} />`

  const isNotFound = notFoundCodes.includes(error.code ?? '')
  if (isNotFound && mayBeOutside)
    return html`<${AskOutside} ...${props} title=${isHub ? hubTitle : 'None of your online machines has this'} />`

  const lacksBootstrap = request.public && error.code === 'CONFIG_INVALID' && can('config')
  if (lacksBootstrap) return html`<${Bootstrap} ...${props} />`

  const mayAppear = isNotFound && !isTicket && !isPinned && isAddress(request.ref)
  const pinLater = async () => {
    await ask('pin/add', { ...request, background: true })
    go(to('content'))
  }

  return html`
    <section class="card form" aria-label="Not opened">
      <h2>This could not be opened</h2>
      <p role="alert"><${Message} text=${error.message} /></p>
      <div class="buttons">
        <button onClick=${() => onAmend({})}>Try again</button>
        ${mayAppear && html`<${Act} run=${pinLater}>Pin it when it appears<//>`}
      </div>
    </section>
  `
}

/** @param {Props} props */
function Password({ request, onAmend }) {
  const [password, setPassword] = useState('')

  return html`
    <section class="card" aria-label="Password">
      <h2>This ticket needs a password</h2>
      <${Form}>
        <${Field} label="Password" type="password" value=${password} onChange=${setPassword} />
        ${request.password !== undefined && html`<p class="wrong" role="alert">That password is wrong.</p>`}
        <div class="buttons"><button class="main" disabled=${password === ''} onClick=${() => onAmend({ password })}>Open</button></div>
      <//>
    </section>
  `
}

/** @param {Attempt & { title: string }} props */
const AskOutside = ({ title, onAmend }) => html`
  <section class="card form" aria-label="Not found">
    <h2>${title}</h2>
    <p>
      It may be in the open IPFS network. Asking there shows strangers your IP address and what you are looking for.
      They get none of your content.
    </p>
    <div class="buttons">
      <button class="main" onClick=${() => onAmend({ public: true })}>Ask the open network</button>
      <button onClick=${() => onAmend({})}>Try again</button>
    </div>
  </section>
`

/** @param {Props} props */
function Bootstrap({ onAmend }) {
  const [address, setAddress] = useState('')
  const save = async () => {
    await ask('config', { key: 'public.bootstrap', value: address.trim() || 'public' })
    onAmend({})
  }

  return html`
    <section class="card" aria-label="Bootstrap peers">
      <h2>This machine knows no peer of the open network yet</h2>
      <${Form}>
        <${Field}
          label="The address of a peer"
          hint="Leave it empty to use the public bootstrap peers of IPFS. It is saved as the setting public.bootstrap."
          value=${address}
          onChange=${setAddress}
        />
        <div class="buttons"><${Act} class="main" run=${save}>${address.trim() ? 'Use this peer' : 'Use the public peers'}<//></div>
      <//>
    </section>
  `
}
