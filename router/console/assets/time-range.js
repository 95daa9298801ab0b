// The time range of a report: a preset such as "Last 7 days", or two custom times.
import {addressParameters, addressWith} from './address.js';
import {serverNow} from './server-clock.js';
import {el, field, local} from './ui.js';

const HOUR = 3_600_000;
const DAY = 24 * HOUR;
const CUSTOM = 'custom';
const EMPTY_RANGE = '“From” must be earlier than “To”, or in the past if “To” is empty. Correct the times, and click “Apply”.';

const ago = (milliseconds) => new Date(serverNow() - milliseconds);

// midnight returns the start of a day in the browser's time zone.
function midnight(daysAgo) {
  const now = new Date(serverNow());
  return new Date(now.getFullYear(), now.getMonth(), now.getDate() - daysAgo);
}

// The keys appear in addresses, as the parameter "range".
const PRESETS = {
  '1h': {label: 'Last hour', since: () => ago(HOUR)},
  '24h': {label: 'Last 24 hours', since: () => ago(DAY)},
  today: {label: 'Today', since: () => midnight(0)},
  yesterday: {label: 'Yesterday', since: () => midnight(1), until: () => midnight(0)},
  '7d': {label: 'Last 7 days', since: () => ago(7 * DAY)},
  '30d': {label: 'Last 30 days', since: () => ago(30 * DAY)},
  '60d': {label: 'Last 60 days', since: () => ago(60 * DAY)},
};

const rangeFormat = new Intl.DateTimeFormat(undefined, {dateStyle: 'medium', timeStyle: 'short'});

// describeRange returns the range of a loaded report as text.
export const describeRange = ({since, until}) => rangeFormat.formatRange(new Date(since), new Date(until));

// timeRange returns the controls for the range in the page's address. Choosing another range opens a new address.
// defaultLabel describes what the page shows without a range.
export function timeRange(defaultLabel) {
  const {range, since, until} = addressParameters();
  const preset = Object.hasOwn(PRESETS, range) ? PRESETS[range] : null;
  const isCustom = !preset && Boolean(since || until);

  const labels = [
    ['', defaultLabel],
    ...Object.entries(PRESETS).map(([key, {label}]) => [key, label]),
    [CUSTOM, 'Custom range'],
  ].filter(([key, label]) => !key || label !== defaultLabel);
  const selected = isCustom ? CUSTOM : range;
  const options = labels.map(([value, label]) => el('option', {value, selected: value === selected}, label));
  const select = el('select', {name: 'range', ariaLabel: 'Time range', onchange: choosePreset}, ...options);
  const customFields = el('span.custom-range', {hidden: !isCustom},
    field('From', {name: 'since', type: 'datetime-local', step: 1, value: inputValue(since)}),
    field('To', {name: 'until', type: 'datetime-local', step: 1, value: inputValue(until)}),
    el('button', {}, 'Apply'));
  const form = el('form.time-range.no-print', {onsubmit: applyCustomRange}, select, customFields);

  function choosePreset() {
    customFields.hidden = select.value !== CUSTOM;
    if (select.value !== CUSTOM) location.hash = addressWith({range: select.value, since: '', until: ''});
  }

  function applyCustomRange(event) {
    event.preventDefault();
    const time = (name) => form.elements[name].value && new Date(form.elements[name].value).toISOString();
    location.hash = addressWith({range: '', since: time('since'), until: time('until')});
  }

  return {
    element: form,
    isDefault: !preset && !isCustom,

    // parameters are those of the address, for a link to another report on the same range.
    parameters: preset ? {range} : {since, until},

    // times returns the API's parameters since and until. A preset moves with the current time. It throws if the
    // range is empty.
    times() {
      const times = preset
        ? {since: preset.since().toISOString(), until: preset.until?.().toISOString()}
        : {since, until};
      if (isCustom && Date.parse(since) >= (until ? Date.parse(until) : serverNow() + 1000)) throw new Error(EMPTY_RANGE);
      return Object.fromEntries(Object.entries(times).filter(([, time]) => time));
    },

    // suggest makes the range of the loaded report the starting point for a custom range.
    suggest(report) {
      if (!customFields.hidden) return;
      form.elements.since.value = inputValue(report.since);
      form.elements.until.value = inputValue(report.until);
    },
  };
}

const inputValue = (time) => (Number.isNaN(Date.parse(time)) ? '' : local(time));
