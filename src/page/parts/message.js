// A message of the peer as a sentence, with the commands that it quotes set as code.
import { html } from 'htm/preact'
import { sentence } from '../words.js'

/** @param {{ text: string }} props */
export function Message({ text }) {
  /** @type {string[]} */
  const pieces = sentence(text).split(/'(potluck [^']+)'/)
  return html`<span>${pieces.map((piece, index) => (index % 2 === 0 ? piece : html`<code>${piece}</code>`))}</span>`
}
