// Calendar days in the local time zone, and their conversion to times and to text.

export interface Day {
  year: number
  /** From 1 to 12. */
  month: number
  day: number
}

export const months = 'January February March April May June July August September October November December'.split(' ')
export const weekdays = 'Sunday Monday Tuesday Wednesday Thursday Friday Saturday'.split(' ')

export function dayAfter(nowMs: number, days: number): Day {
  const date = new Date(nowMs)
  date.setDate(date.getDate() + days)
  return { year: date.getFullYear(), month: date.getMonth() + 1, day: date.getDate() }
}

export const startOf = ({ year, month, day }: Day): number => new Date(year, month - 1, day).getTime()
export const endOf = (date: Day): number => startOf({ ...date, day: date.day + 1 }) - 1
/** A day that does not exist, such as 30 February, rolls over into another month. */
export const exists = (date: Day): boolean => new Date(startOf(date)).getMonth() + 1 === date.month
export const twoDigits = (number: number): string => String(number).padStart(2, '0')
export const isoDay = ({ year, month, day }: Day): string => [year, month, day].map(twoDigits).join('-')
export const describeDay = (date: Day): string => `${isoDay(date)} (${date.day} ${months[date.month - 1]})`
