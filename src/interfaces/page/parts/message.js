// Messages of the peer, which are written for the command line too. The commands that they quote are set as code; all of it stays text.
import { html } from 'htm/preact'
import { sentence } from '../words.js'

/** @param {string} text */
export const withCommands = (text) =>
  text.split(/'(potluck [^']+)'/).map((piece, index) => (index % 2 === 0 ? piece : html`<code>${piece}</code>`))

/** @param {{ text: string }} props */
export const Message = ({ text }) => html`<span>${withCommands(sentence(text))}</span>`
