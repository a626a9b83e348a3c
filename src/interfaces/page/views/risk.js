// "What would I lose if this machine died?", for this machine, another member or a zone. It shows the peer's risk report, and calls
// nothing safe that the report has not proven.
import { html } from 'htm/preact'
import { useLayoutEffect } from 'preact/hooks'
import { useAnswer } from '../parts/answer.js'
import { Icon } from '../parts/icon.js'
import { Message } from '../parts/message.js'
import { to } from '../place.js'
import { describeFinding, obstacleText } from '../risk-words.js'
import { counted, momentText, sentence, spanText } from '../words.js'

/** @typedef {import('../../../api/risk.ts').RiskReport} RiskReport */

const verdicts = {
  loss: { tone: 'ill', icon: 'alert', title: 'You would lose data', label: 'Would be lost' },
  unknown: { tone: 'care', icon: 'clock', title: 'Unknown: some proof is missing', label: 'Unknown' },
  access: { tone: 'care', icon: 'alert', title: 'No data, but you would lose access', label: 'Access' },
  nothing: { tone: 'well', icon: 'check', title: 'Nothing', label: '' },
}

/** @param {{ machine?: string, zone?: string }} props */
export function Risk({ machine, zone }) {
  /** @type {ReturnType<typeof useAnswer<RiskReport>>} */
  const { value: report, error, isLoading, reload } = useAnswer('risk', { machine, zone })
  useLayoutEffect(() => scrollTo(0, 0), [])
  const subject = !machine || report?.self ? 'this machine' : (report?.machine ?? 'that machine')
  return html`
    <div class="risk">
      <nav class="trail" aria-label="Where you are"><a href=${to()}>Home</a></nav>
      <header class="title">
        <h1>What would I lose if ${zone === undefined ? `${subject} died` : html`<bdi>${zone}</bdi> burned down`}?</h1>
        <button disabled=${isLoading} aria-busy=${isLoading ? 'true' : undefined} onClick=${reload}>Check again</button>
      </header>
      <div role="status">
        ${
          isLoading
            ? html`<p class="quiet">Scanning the folders, and asking the other machines for their copies …</p>`
            : report
              ? html`<${Verdict} report=${report} />`
              : html`<p class="banner care">Unknown: the check failed. ${sentence(error?.message ?? '')}</p>`
        }
      </div>
      ${
        report &&
        !isLoading &&
        html`<div class="stack">${report.findings.map((finding) => html`<${Finding} finding=${finding} itemsMax=${report.itemsMax} isZone=${report.zone !== undefined} />`)}</div>
          <p class="hint quiet">
            ${report.machines && `Lost with it: ${report.machines.join(', ')}. `}
            A copy counts if it is on another machine that is online, and its proof is at most ${spanText(report.proofAgeMs)} old. The
            files of lean and partial folders never count. Ignored files, files outside your folders, and the trash are not checked.
          </p>`
      }
    </div>
  `
}

/** @param {{ report: RiskReport }} props */
function Verdict({ report: { verdict, at, checked } }) {
  const { tone, icon, title } = verdicts[verdict]
  const { folders, pins, names } = checked
  const scope = `${counted(folders, 'folder')}, ${counted(pins, 'pin')} and ${counted(names, 'name')}`
  const isProven = verdict === 'nothing' || verdict === 'access'
  const evidence =
    folders + pins + names === 0
      ? `Checked on ${momentText(at)}: potluck keeps nothing here yet.`
      : `${isProven ? 'Proven' : 'Checked'} on ${momentText(at)}, for ${scope}.`
  return html`
    <div class=${`safety ${tone}`}>
      <span class="seal"><${Icon} name=${icon} size=${28} /></span>
      <div><h2>${title}</h2><p class="quiet">${evidence}</p></div>
    </div>
  `
}

/** @param {{ finding: import('../../../api/risk.ts').RiskFinding, itemsMax: number, isZone: boolean }} props */
function Finding({ finding, itemsMax, isZone }) {
  const { severity, folder, count, items, obstacles, why } = finding
  const { title, advice, link } = describeFinding(finding, isZone)
  // An `offline` obstacle already explains an `untracked` one, so that is omitted.
  const isOffline = obstacles.some(({ reason }) => reason === 'offline')
  const distinct = obstacles.filter(({ reason }) => !(isOffline && reason === 'untracked'))
  const isCut = items.length === itemsMax && count > itemsMax
  return html`
    <section class="card form">
      <p class="facts">
        <span class=${`state ${verdicts[severity].tone}`}>${verdicts[severity].label}</span>
        ${folder !== undefined && html`<span class="quiet wraps">Folder <bdi>${folder}</bdi></span>`}
      </p>
      <h3>${title}</h3>
      ${why && html`<p><${Message} text=${why} /></p>`}
      ${distinct.map((obstacle) => html`<p>${obstacleText(obstacle)}</p>`)}
      ${advice && html`<p>${advice}</p>`}
      ${
        items.length > 0 &&
        html`<details class="extras" open=${severity === 'loss' && items.length <= 10}>
          <summary>${isCut ? `The first ${itemsMax}` : 'Which ones'}</summary>
          <ul class="findings">${items.map((item) => html`<li key=${item}><bdi>${item}</bdi></li>`)}</ul>
        </details>`
      }
      ${link && html`<div class="buttons"><a class="button" href=${link[1]}>${link[0]}</a></div>`}
    </section>
  `
}
