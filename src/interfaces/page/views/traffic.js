// The card that plots what this peer has received and sent in the last minutes, as far as the page has been open.
import { html } from 'htm/preact'
import { useLive, useNow } from '../live.js'
import { Chart } from '../parts/chart.js'
import { trafficPoints } from '../traffic-log.js'
import { rateText, sizeText, timeText } from '../words.js'

/** @typedef {import('../traffic-log.js').TrafficLog} TrafficLog */

/** @param {{ status: import('../../../api/peer.ts').Status }} props */
export function Traffic({ status: { bytesReceived = 0, bytesSent = 0 } }) {
  /** @type {TrafficLog} */
  const log = useLive((/** @type {{ trafficLog: TrafficLog }} */ live) => live.trafficLog)
  const now = useNow(1_000)

  /** @type {(label: string, rate: 'receivedPerSecond' | 'sentPerSecond', total: number) => unknown} */
  const plot = (label, rate, total) => html`
    <dl class="pace">
      <div><dt>${label}</dt><dd>${rateText(log.at(-1)?.[rate] ?? 0)}</dd></div>
      <div><dt>Since the start</dt><dd>${sizeText(total)}</dd></div>
    </dl>
    <${Chart} points=${trafficPoints(log, rate, now)} text=${rateText} timeText=${timeText} topMin=${10_000} label=${label} />
  `

  return html`
    <section class="card spaced" aria-labelledby="traffic">
      <h2 id="traffic">Transfers</h2>
      ${plot('Receiving', 'receivedPerSecond', bytesReceived)}
      ${plot('Sending', 'sentPerSecond', bytesSent)}
    </section>
  `
}
