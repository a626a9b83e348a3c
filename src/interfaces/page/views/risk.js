// "What if this machine died?", for this machine, another member or a zone. It shows the peer's risk report by folder,
// and calls nothing safe that the report has not proven.
import { html } from 'htm/preact'
import { useLayoutEffect } from 'preact/hooks'
import { useAnswer } from '../parts/answer.js'
import { Icon } from '../parts/icon.js'
import { Message } from '../parts/message.js'
import { to } from '../place.js'
import { fatesOf } from '../risk-folders.js'
import { describeFinding, obstacleText } from '../risk-words.js'
import { counted, momentText, sentence } from '../words.js'

/** @typedef {import('../../../api/risk.ts').RiskReport} RiskReport */

const verdicts = {
  loss: { tone: 'ill', icon: 'alert', title: 'You would lose data', label: 'Would be lost' },
  unknown: { tone: 'care', icon: 'clock', title: 'Not everything is proven safe', label: 'Unknown' },
  access: { tone: 'care', icon: 'alert', title: 'Your data would survive, but you would lose access', label: '' },
  nothing: { tone: 'well', icon: 'check', title: 'You would lose nothing', label: '' },
}

const fates = {
  locked: { tone: 'ill', label: 'Does not come back' },
  loss: { tone: 'ill', label: 'Data would be lost' },
  unknown: { tone: 'care', label: 'Unknown' },
  withKey: { tone: 'well', label: 'Comes back with your kit or key' },
  back: { tone: 'well', label: 'Comes back' },
  unaffected: { tone: 'calm', label: 'No loss found' },
}

/** @param {{ machine?: string, zone?: string }} props */
export function Risk({ machine, zone }) {
  /** @type {ReturnType<typeof useAnswer<RiskReport>>} */
  const { value: report, error, isLoading, reload } = useAnswer('risk', { machine, zone })
  useLayoutEffect(() => scrollTo(0, 0), [])

  const status = () => {
    if (isLoading)
      return html`<p class="quiet">Scanning the folders, and asking the other machines for their copies …</p>`
    if (report) return html`<${Verdict} report=${report} />`
    return html`<p class="banner care">Unknown: the check failed. ${sentence(error?.message ?? '')}</p>`
  }

  return html`
    <div class="risk">
      <nav class="trail" aria-label="Where you are"><a href=${to()}>Home</a></nav>
      <header class="title">
        <h1>What if ${scenarioText(machine, zone, report)}?</h1>
        <button disabled=${isLoading} aria-busy=${isLoading ? 'true' : undefined} onClick=${reload}>Check again</button>
      </header>
      <div role="status">${status()}</div>
      ${report && !isLoading && html`<${Results} report=${report} />${scopeNote(report)}`}
    </div>
  `
}

/** @type {(machine: string | undefined, zone: string | undefined, report: RiskReport | undefined) => string} */
function scenarioText(machine, zone, report) {
  if (zone !== undefined) return report?.self === false ? `zone “${zone}” burned` : 'this house burned'
  if (!machine || report?.self) return 'this machine died'
  return `${report?.machine ?? 'that machine'} died`
}

/** @param {RiskReport} report */
const scopeNote = ({ sampled }) => html`
  <p class="hint quiet">
    A copy counts if it is on another machine that is online, and proves it during the check.${' '}
    ${sampled && `This check sampled ${counted(sampled.blocks, 'block')} from ${counted(sampled.copies, 'copy', 'copies')}.`}${' '}
    The files of lean and partial folders never count. Ignored files, files outside your folders, and the trash are not checked.
  </p>
`

/** @param {{ report: RiskReport }} props */
function Verdict({ report: { verdict, at, checked, zone, machines } }) {
  const { tone, icon, title } = verdicts[verdict]

  const { folders, pins, names } = checked
  const counts = Object.entries({ folder: folders, pin: pins, name: names }).filter(([, count]) => count > 0)
  const scope = counts.map(([noun, count]) => counted(count, noun)).join(', ')

  const isProven = verdict === 'nothing' || verdict === 'access'
  const verb = isProven ? 'Proven' : 'Checked'
  const isEmpty = folders + pins + names === 0
  const evidence = isEmpty
    ? `Checked on ${momentText(at)}: potluck keeps nothing here yet.`
    : `${verb} on ${momentText(at)}, for ${scope}.`

  return html`
    <div class=${`safety ${tone}`}>
      <span class="seal"><${Icon} name=${icon} size=${28} /></span>
      <div>
        <h2>${title}</h2>
        ${machines && html`<p>This assumes the loss of zone “${zone}” (${machines.join(', ')}).</p>`}
        <p class="quiet">${evidence}</p>
      </div>
    </div>
  `
}

/** @param {{ report: RiskReport }} props */
function Results({ report }) {
  const general = report.findings.filter(({ folder }) => folder === undefined)
  const isPartial = general.some(({ kind }) => kind === 'remote')
  const show = (/** @type {RiskReport['findings'][number]} */ finding) =>
    html`<${Finding} finding=${finding} itemsMax=${report.itemsMax} isZone=${report.zone !== undefined} />`

  const cards = fatesOf(report).map(({ name, fate, holders, findings }) => {
    const { tone, label } = fates[fate]
    const caveat = isPartial && tone !== 'ill' && 'Changes that other machines have not sent yet are not included.'

    return html`
      <section key=${name} class="card form" aria-label=${`Folder ${name}`}>
        <header>
          <${Icon} name="folder" size=${24} /><h3>${name}</h3>
          <span class=${`state ${tone}`}>${label}</span>
        </header>
        <p>${sourceText(fate, holders.join(', '))} ${caveat}</p>
        ${findings.map(show)}
      </section>
    `
  })

  return html`
    <div class="stack">
      ${cards}
      ${general.length > 0 && html`<section class="card form"><h3>Other findings</h3>${general.map(show)}</section>`}
    </div>
  `
}

/**
 * @param {import('../risk-folders.js').Fate} fate
 * @param {string} holders
 */
function sourceText(fate, holders) {
  if (fate === 'unaffected') return 'The check found no files in this folder that would be lost.'
  if (holders === '') return 'No proven copy was found on a machine that would survive.'
  if (fate === 'locked') return `The data on ${holders} is encrypted, and you could not open it.`
  if (fate === 'back' || fate === 'withKey') return `Its files come back from ${holders}.`
  return `Some of its data is proven on ${holders}.`
}

/** @param {{ finding: import('../../../api/risk.ts').RiskFinding, itemsMax: number, isZone: boolean }} props */
function Finding({ finding, itemsMax, isZone }) {
  const { severity, count, items, obstacles, why } = finding
  const { title, advice, link } = describeFinding(finding, isZone)

  // The obstacle `untracked` says that no online machine tracks the copies. An `offline` obstacle already explains
  // that.
  const isOffline = obstacles.some(({ reason }) => reason === 'offline')
  const distinct = obstacles.filter(({ reason }) => !(isOffline && reason === 'untracked'))
  const isCut = items.length === itemsMax && count > itemsMax

  return html`
    <div class="form finding">
      <h4>${severity !== 'access' && html`<span class=${verdicts[severity].tone}>${verdicts[severity].label}: </span>`}${title}</h4>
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
    </div>
  `
}
