// Reads unsigned numbers with a decimal point or comma and with thousands separators, independent of the locale.

/**
 * A number with thousands separators, such as `1'234'567.8`. Captures the whole part with its separators, the
 * separator, the decimal mark and the fraction.
 */
const groupedNumber = /^([1-9]\d{0,2}([,. '’_])\d{3}(?:\2\d{3})*)(?:([.,])(\d+))?$/

/**
 * The values that a number can mean: none if it is malformed, two for `1,500`. A single point is always a decimal
 * point.
 */
export function numberReadings(text: string): number[] {
  const isPlain = /^(\d+|\d*\.\d+)$/.test(text)
  if (isPlain) return [Number(text)]

  const readings: number[] = []
  const mayHaveDecimalComma = /^\d*,\d+$/.test(text)
  if (mayHaveDecimalComma) readings.push(Number(text.replace(',', '.')))

  const [, whole, separator, mark, fraction = '0'] = groupedNumber.exec(text) ?? []
  if (whole && separator !== mark) {
    const digits = whole.replace(/\D/g, '')
    readings.push(Number(`${digits}.${fraction}`))
  }

  return readings
}
