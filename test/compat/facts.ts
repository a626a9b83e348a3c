// A public surface as a set of facts, each "subject, field, value", with its text format and the rule for comparing two.

export class Facts {
  /** Subject to its `field=value` pairs. */
  readonly subjects = new Map<string, Set<string>>()

  add(subject: string, field: string, ...values: unknown[]): void {
    const pairs = this.subjects.get(subject) ?? new Set()
    for (const value of values) pairs.add(`${field}=${value}`.replace(/[ |]/g, encodeURIComponent))
    if (pairs.size > 0) this.subjects.set(subject, pairs)
  }

  /** One line per list of fields: the subjects that have it, a tab, then `field=value|value` for each field. */
  format(): string {
    const lines = Map.groupBy([...this.subjects.keys()].sort(), (subject) => {
      const pairs = [...this.subjects.get(subject)!].sort().map(splitPair)
      const fields = Map.groupBy(pairs, ([field]) => field)
      return [...fields].map(([field, all]) => `${field}=${all.map(([, value]) => value).join('|')}`).join(' ')
    })
    return [...lines].map(([fields, subjects]) => `${subjects.join(', ')}\t${fields}\n`).join('')
  }

  static parse(text: string): Facts {
    const facts = new Facts()
    for (const line of text.trimEnd().split(/\r?\n/)) {
      const [subjects, fields] = line.split('\t')
      for (const subject of subjects!.split(', '))
        for (const [field, values] of fields!.split(' ').map(splitPair)) facts.add(subject, field, ...values.split('|'))
    }
    return facts
  }
}

function splitPair(pair: string): [string, string] {
  const at = pair.indexOf('=')
  return [pair.slice(0, at), pair.slice(at + 1)]
}

/** What would break a program written against `recorded`: a fact that is gone, or an input that became required. */
export function breakingChanges(recorded: Facts, present: Facts): string[] {
  const isRequirement = (pair: string) => pair.endsWith('=required')
  const documents = [...present.subjects].filter(([subject]) => subject.startsWith('json ')).map(([, pairs]) => pairs)
  return [...recorded.subjects].flatMap(([subject, before]) => {
    // Code may move between files, so a printed document is compared with the most similar present one.
    const candidates = subject.startsWith('json ') ? documents : [present.subjects.get(subject) ?? new Set<string>()]
    const [now = new Set<string>()] = candidates.toSorted(
      (a, b) => before.difference(a).size - before.difference(b).size,
    )
    return [
      ...[...before.difference(now)].filter((pair) => !isRequirement(pair)).map((pair) => `${subject}: lost ${pair}`),
      ...[...now.difference(before)].filter(isRequirement).map((pair) => `${subject}: new ${pair}`),
    ]
  })
}
