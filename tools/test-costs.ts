// The wall and CPU time of test files, and the format of `test/costs.tsv`, which records them.
import { existsSync, readFileSync } from 'node:fs'

export interface Cost {
  wallSeconds: number
  cpuSeconds: number
}

export type Costs = Map<string, Cost>

const header = 'file\twall seconds\tCPU seconds\n'

export const lineOf = (file: string, { wallSeconds, cpuSeconds }: Cost): string =>
  `${file}\t${wallSeconds.toFixed(1)}\t${cpuSeconds.toFixed(1)}\n`

export function formatCosts(costs: Costs): string {
  const lines = [...costs].map(([file, cost]) => lineOf(file, cost))
  return header + lines.sort().join('')
}

/** Empty if there is no such file. */
export function readCosts(path: string): Costs {
  const rows = existsSync(path) ? readFileSync(path, 'utf8').matchAll(/^(.+)\t([\d.]+)\t([\d.]+)\r?$/gm) : []
  return new Map(
    Array.from(rows, ([, file = '', wall, cpu]) => [file, { wallSeconds: Number(wall), cpuSeconds: Number(cpu) }]),
  )
}

/** Returns a function that gives the time since this call. Only Linux reports the CPU time of child processes that have ended. */
export function startMeter(): () => Cost {
  const [wallSeconds, cpuSeconds] = [process.uptime(), cpuSecondsSoFar()]
  return () => ({ wallSeconds: process.uptime() - wallSeconds, cpuSeconds: cpuSecondsSoFar() - cpuSeconds })
}

function cpuSecondsSoFar(): number {
  const { user, system } = process.cpuUsage()
  const stat = existsSync('/proc/self/stat') ? readFileSync('/proc/self/stat', 'utf8') : ''
  // The fields 16 and 17 of proc_pid_stat(5), in hundredths of a second. The second field is a name in parentheses.
  const [childUser = 0, childSystem = 0] = stat.slice(stat.lastIndexOf(') ')).split(' ').slice(14, 16).map(Number)
  return (user + system) / 1e6 + (childUser + childSystem) / 100
}
