// Renders the peer's messages, which the CLI also uses. Quoted commands are styled as code; nothing is parsed as HTML.
import { html } from 'htm/preact'
import { sentence } from '../words.js'

/** @param {string} text */
export const withCommands = (text) =>
  text.split(/'(potluck [^']+)'/).map((piece, index) => (index % 2 === 0 ? piece : html`<code>${piece}</code>`))

/** @param {{ text: string }} props */
export const Message = ({ text }) => html`<span>${withCommands(sentence(text))}</span>`
