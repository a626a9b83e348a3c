// Names and IPNS keys with what they point to. Each can be moved to a pin, or removed.
import { html } from 'htm/preact'
import { useState } from 'preact/hooks'
import { useCan, useIsOpenPeer } from '../../live.js'
import { Act } from '../../parts/act.js'
import { useAnswer } from '../../parts/answer.js'
import { Copy } from '../../parts/copy.js'
import { Dialog } from '../../parts/dialog.js'
import { Field } from '../../parts/fields.js'
import { Message } from '../../parts/message.js'
import { say } from '../../parts/notice.js'
import { ask } from '../../peer.js'
import { sentence } from '../../words.js'
import { addressOfRef, isAddress } from './addresses.js'
import { KeyActions, RemoveButton } from './name-actions.js'
import { Pages, PinName } from './pins.js'

/** @typedef {import('../../../../api/names.ts').NameInfo} NameInfo */
/** @typedef {import('../../../../api/ipns.ts').IpnsKeyInfo} IpnsKeyInfo */
/** @typedef {import('../../../../api/overview.ts').ContentRow} ContentRow */
/**
 * What the dialog moves. Without a `name`, it asks for one.
 * @typedef {{ name?: string, hint: string, point: (name: string, pin: ContentRow) => Promise<string | undefined> }} Move
 */
/** @typedef {{ words: string, onMove: (move: Move) => void }} ListProps */

const namesShownMax = 200

/** @param {{ words: string }} props */
export function Names({ words }) {
  const can = useCan()
  const [move, setMove] = useState(/** @type {Move | undefined} */ (undefined))

  return html`
    <${NameList} words=${words} onMove=${setMove} />
    ${can('ipns/ls') && html`<${KeyList} words=${words} onMove=${setMove} />`}
    ${move && html`<${MoveDialog} move=${move} onClose=${() => setMove(undefined)} />`}
  `
}

/** @param {ListProps} props */
function NameList({ words, onMove }) {
  /** @type {{ value?: NameInfo[], error?: Error }} */
  const { value: names, error } = useAnswer('name/ls', { prefix: words, limit: namesShownMax }, { isLive: true })

  // `ifVersion` refuses the write if somebody else has set the name since it was listed.
  const move = (/** @type {NameInfo | undefined} */ current) =>
    onMove({
      ...(current && { name: current.name }),
      hint: current
        ? 'Content that only this name keeps is then unpinned.'
        : 'A name such as team/handbook opens the pin that you choose.',
      point: async (name, { cid }) => {
        const setting = ask('name/set', { name, value: cid, ifVersion: current?.version ?? 'none' })
        return (await (current ? setting : setting.catch(explainTaken(name)))).note
      },
    })

  const row = (/** @type {NameInfo} */ info) => html`
    <li key=${info.name}>
      <div>
        <span class="name">${info.name}<${Target} value=${info.value} /></span>
        ${info.conflicts.length > 0 && html`<span class="state care">Conflicting values</span>`}
        <button onClick=${() => move(info)}>Move to a pin</button>
        <${RemoveButton}
          name=${info.name}
          effect="Content that only this name keeps is then unpinned."
          run=${() => ask('name/rm', { name: info.name, ifVersion: info.version })}
        />
      </div>
    </li>
  `

  return html`
    <section class="form names" aria-label="Names">
      <header><h2>Names</h2><button onClick=${() => move(undefined)}>New name</button></header>
      <${Listed} items=${names} error=${error} row=${row} none=${words ? `No name begins with “${words}”.` : 'There are no names yet.'} />
      ${names?.length === namesShownMax && html`<p class="quiet">These are the first ${namesShownMax}. Search for the beginning of a name.</p>`}
    </section>
  `
}

/** @param {ListProps} props */
function KeyList({ words, onMove }) {
  const can = useCan()
  const isOpenPeer = useIsOpenPeer()
  /** @type {{ value?: IpnsKeyInfo[], error?: Error }} */
  const { value, error } = useAnswer('ipns/ls', {}, { isLive: true })
  const keys = value?.filter(({ key, name }) => `${key} ${name}`.toLowerCase().includes(words.toLowerCase()))

  const move = (/** @type {IpnsKeyInfo | undefined} */ current) =>
    onMove({
      ...(current && { name: current.key }),
      hint: `Anyone who knows the IPNS name gets the pin that you choose.${isOpenPeer ? '' : ' It must be published.'}`,
      point: (key, pin) => (current ? publishUnder(current.name, pin.cid) : publishUnderNew(key, pin)),
    })
  const mayChange = can('ipns/create')

  const row = (/** @type {IpnsKeyInfo} */ info) => html`
    <li key=${info.name}>
      <div>
        <span class="name">
          ${info.key}
          <${Target} value=${info.value} />
          ${info.note && html`<small><${Message} text=${info.note} /></small>`}
          <${Copy} text=${info.name} what=${`IPNS name of ${info.key}`} />
        </span>
        ${mayChange && html`<button onClick=${() => move(info)}>Move to a pin</button><${KeyActions} label=${info.key} name=${info.name} />`}
      </div>
    </li>
  `

  return html`
    <section class="form names" aria-label="IPNS keys">
      <header><h2>IPNS keys</h2>${mayChange && html`<button onClick=${() => move(undefined)}>New IPNS key</button>`}</header>
      <${Listed} items=${keys} error=${error} row=${row} none=${words ? 'No key matches.' : 'An IPNS key gives a public address that stays the same when its content changes.'} />
    </section>
  `
}

/** @type {(name: string) => (error: Error & { code?: string }) => never} */
const explainTaken = (name) => (error) => {
  if (error.code !== 'KEY_EXISTS' && error.code !== 'VERSION_MISMATCH') throw error
  throw new Error(`the name ${name} is taken; choose another, or use its “Move to a pin”`)
}

/** @type {(label: string, pin: ContentRow) => Promise<string | undefined>} */
async function publishUnderNew(label, pin) {
  if (!pin.public) throw new Error('an IPNS name is public, so open this pin and publish it first')

  const { name } = await ask('ipns/create', { name: label }).catch(explainTaken(label))
  try {
    return await publishUnder(name, pin.cid)
  } catch (error) {
    await ask('ipns/rm', { name })
    throw error
  }
}

/** @type {(key: string, ref: string) => Promise<string | undefined>} */
async function publishUnder(key, ref) {
  const { servers } = await ask('name/publish', { ref, key })
  return servers === 0 ? 'no DHT server has the record yet; it is published once one can be reached' : undefined
}

/** @type {<T>(props: { items: T[] | undefined, error: Error | undefined, row: (item: T) => unknown, none: string }) => unknown} */
function Listed({ items, error, row, none }) {
  const failure = error && html`<p class="banner care" role="alert"><${Message} text=${error.message} /></p>`
  if (!items) return failure ?? html`<p class="quiet" role="status">Loading …</p>`
  if (items.length === 0) return failure ?? html`<p class="quiet">${none}</p>`

  return html`${failure}<ul class="card rows list wrapping">${items.map(row)}</ul>`
}

/** @param {{ value: string | null }} props */
function Target({ value }) {
  if (value === null) return html`<small>Points to nothing</small>`

  const ref = value.replace(/^\/ipfs\//, '')
  return html`<small class="cut">${isAddress(value) ? html`<a href=${addressOfRef(ref)}>${ref}</a>` : value}</small>`
}

/** @param {{ move: Move, onClose: () => void }} props */
function MoveDialog({ move, onClose }) {
  const [typed, setTyped] = useState('')
  const [words, setWords] = useState('')
  const name = move.name ?? typed.trim()

  const choose = async (/** @type {ContentRow} */ pin) => {
    if (name === '') throw new Error('type a name first')

    const note = await move.point(name, pin)
    say(`${name} now points to ${pin.label ?? pin.cid}. ${note ? sentence(note) : ''}`)
    onClose()
  }
  const row = (/** @type {ContentRow} */ pin) => html`
    <div><${PinName} pin=${pin} facts=${[]} /><${Act} run=${() => choose(pin)}>Choose<//></div>
  `

  return html`
    <${Dialog} title=${move.name ? `Move ${move.name} to a pin` : 'Give a pin a name'} onClose=${onClose}>
      <p>${move.hint}</p>
      ${!move.name && html`<${Field} label="Name" autofocus value=${typed} onChange=${setTyped} />`}
      <${Field} label="Search the pins" value=${words} onChange=${setWords} />
      <${Pages} key=${words} words=${words.trim()} row=${row} empty=${html`<p class="quiet">Nothing is pinned yet.</p>`} />
    <//>
  `
}
