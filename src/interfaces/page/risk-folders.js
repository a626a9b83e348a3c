// Arranges a risk report by folder: whether each folder would come back after the loss, and from where. Pure.

/** @typedef {import('../../api/risk.ts').RiskReport} RiskReport */
/** @typedef {import('../../api/risk.ts').RiskFinding} RiskFinding */
/** @typedef {'locked' | 'loss' | 'unknown' | 'withKey' | 'back' | 'unaffected'} Fate */

/**
 * The folders with findings come first, the most severe at the top. Folders with the same name share one entry,
 * because findings identify a folder only by its name.
 * @param {Pick<RiskReport, 'folders' | 'findings'>} report
 */
export function fatesOf({ folders = [], findings }) {
  const names = new Set([...findings.flatMap(({ folder }) => folder ?? []), ...folders.map(({ name }) => name)])
  const generalKinds = new Set(findings.filter(({ folder }) => folder === undefined).map(({ kind }) => kind))

  return Array.from(names, (name) => {
    const ownFindings = findings.filter(({ folder }) => folder === name)
    const namesakes = folders.filter((folder) => folder.name === name)
    const holders = [...new Set(namesakes.flatMap((folder) => folder.holders))]
    const isComplete = holders.length > 0 && namesakes.every(({ complete }) => complete)

    // An `unchecked` finding that names no folder puts every folder in doubt. A `records` finding does so only for
    // plain folders.
    const isPlain = namesakes.some((folder) => !folder.private)
    const isDoubted = generalKinds.has('unchecked') || (generalKinds.has('records') && isPlain)

    return { name, holders, findings: ownFindings, fate: fateOf(ownFindings, { isComplete, isDoubted }) }
  })
}

/**
 * @param {RiskFinding[]} findings
 * @param {{ isComplete: boolean, isDoubted: boolean }} evidence
 * @returns {Fate}
 */
function fateOf(findings, { isComplete, isDoubted }) {
  const losses = findings.filter(({ severity }) => severity === 'loss')
  if (losses.length > 0) return losses.some(({ kind }) => kind === 'soleReader') ? 'locked' : 'loss'
  if (isDoubted || findings.some(({ severity }) => severity === 'unknown')) return 'unknown'

  // No loss was found although no complete copy survives: the folder is empty, or the lost machines store none of its
  // content.
  if (!isComplete) return 'unaffected'
  return findings.length > 0 ? 'withKey' : 'back'
}
