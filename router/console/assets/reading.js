// How a file is read, and the choice of another reading. Choices about the layout are kept for the next file with the same headings.
import {el} from './ui.js';
import {encodingGroups} from './encodings.js';
import {importQuestions, isQuestion} from './import-questions.js';
import {storeQuestion} from './import-stores.js';
import {POLICY_LABELS} from './policy-fields.js';

const FIELDS = {
  '': 'Ignore', sku: 'SKU', name: 'Name', on_hand: 'On hand', available: 'Available', stock: 'Quantity', reserved: 'Reserved or committed', unsellable: 'Unsellable',
  place: 'Location', condition: 'Condition', tracked: 'Tracked (yes or no)', untracked: 'Never sells out (yes or no)', happened_at: 'Happened at (restock)', ...POLICY_LABELS,
};
const ADDED = ['sku', 'on_hand', 'available', 'stock', 'reserved', 'unsellable', 'place', 'condition']; // several columns can have these
const PARTS = {
  encoding: 'Encoding', separator: 'Delimiter', sheet: 'Sheet', heading: 'Header row', columns: 'Columns', decimal: 'Decimal separator', dates: 'Date format', time_zone: 'Time zone',
  rows: 'Multiple rows for one SKU', skip: 'Rows to skip', sums: 'Rows that look like totals',
};
const VALUES = {add: 'Add up the rows', first: 'Use the first row', dmy: 'Day first', mdy: 'Month first', skip: 'Skip these rows', goods: 'Import as SKUs'};
const LAYOUT = ['encoding', 'separator', 'sheet', 'heading', 'columns', 'decimal', 'dates', 'time_zone'];

// layoutOf omits the answers about a file's rows, because the same rows can mean something else in the next file. The mapping
// "exported_policy=" is such an answer, because it lets the rows of an old export overwrite later changes.
function layoutOf(settings) {
  const columns = settings.columns?.split(',').filter((mapping) => mapping !== 'exported_policy=').join(',');
  return Object.fromEntries(Object.entries({...settings, columns}).filter(([name, value]) => value && LAYOUT.includes(name)));
}

const sheetsOf = (r) => r.parts?.find((p) => p.parameter === 'sheet' && p.asked)?.options.map((o) => o.value) ?? []; // with a new one it asks again
const formOf = (r) => `reading ${JSON.stringify([...r.columns.map((c) => c.heading), ...sheetsOf(r)])}`;
const parseList = (text = '') => [...text.matchAll(/"((?:[^"]|"")*)"|[^,]+/g)].map((m) => m[1]?.replaceAll('""', '"') ?? m[0]);
const formatList = (values) => [...new Set(values)].map((v) => (/[,"]/.test(v) ? `"${v.replaceAll('"', '""')}"` : v)).join(',');
const listed = (text) => parseList(text).filter((v) => v !== 'none');
const joined = (values) => formatList(['none', ...values]); // these, and no others

// replaceInList returns a list with the values of added instead of those of removed. Each argument is a list too.
function replaceInList(list, removed, added) {
  const removedValues = parseList(removed);
  return formatList([...parseList(list).filter((v) => !removedValues.includes(v)), ...parseList(added)]);
}

// describeMappings lists the columns whose headings differ from their fields. The headings of an export need no explanation.
function describeMappings(columns = []) {
  const isMapped = ({field, heading}) => field && field !== heading;
  const mappings = columns.flatMap((c, i) => (isMapped(c) ? [`${FIELDS[c.field] ?? c.field} from “${c.heading || `column ${i + 1}`}”`] : []));
  return mappings.length === 0 && columns.some(({field}) => field) ? 'All imported columns have standard headings.' : mappings.join(', ');
}

// reading shows one. changed is called when something else was chosen.
export function reading(/** @type {() => void} */ changed) {
  let chosen = {};
  let form = '';
  let kept = false;
  const summary = el('summary');
  const body = el('div');
  const element = el('details.reading', {}, summary, body);
  const choose = (name, value) => { chosen[name] = value; changed(); };
  const pairs = () => [...new Set(chosen.columns?.split(/,(?=[a-z_]+=)/).filter(Boolean))];
  const questions = importQuestions((parameter, {value, settings}, previous) => {
    if (settings) {
      Object.assign(chosen, settings);
      changed();
      return;
    }
    if (parameter === 'skip') {
      choose(parameter, replaceInList(chosen.skip, previous, value));
      return;
    }
    const otherMappings = parameter === 'columns' ? pairs().filter((p) => !`,${previous},`.includes(`,${p},`)) : [];
    choose(parameter, [...otherMappings, value].filter(Boolean).join(','));
  });

  // point says what a column is for. The others keep what they are for, unless only one can be for that.
  const point = (r, at, field) => {
    const {field: before = '', heading} = r.columns[at];
    const others = r.columns.flatMap((c, i) => (i !== at && before && c.field === before ? [`${before}=#${i + 1}`] : []));
    const rest = pairs().filter((p) => !p.endsWith(`=#${at + 1}`) && !p.endsWith(`=${heading}`) && !p.startsWith(`${before}=`) && !(p.startsWith(`${field}=`) && (p === `${field}=` || !ADDED.includes(field))));
    questions.reset(); // the mapping may contradict an answer
    choose('columns', [...rest, ...(before && !others.length ? [`${before}=`] : others), ...(field ? [`${field}=#${at + 1}`] : [])].join(','));
  };
  const control = (p) => {
    const {parameter: name, value} = p;
    const options = name === 'time_zone' ? [...new Set([value, 'UTC', ...Intl.supportedValuesOf('timeZone')])].map((z) => ({value: z})) : p.options ?? [];
    if (name === 'heading') return el('input', {name, type: 'number', min: 0, max: 1000, value, onchange: (e) => choose(name, e.target.value)});
    if (name === 'skip') {
      const out = listed(value);
      const toggle = (label, isSkipped) => {
        questions.forget(name); // The new list replaces any earlier answer.
        choose(name, joined(isSkipped ? [...out, label] : out.filter((v) => v !== label)));
      };
      return el('span.choices', {}, ...options.map((o, i) => el('label', {}, el('input', {name: `skip${i}`, type: 'checkbox', checked: out.includes(o.value),
        onchange: (e) => toggle(o.value, e.target.checked)}), ` ${o.value}: ${o.result}`)));
    }
    const said = (o) => [VALUES[o.value] ?? (name === 'columns' ? o.value.replace(/^\w+=$/, 'Yes/no column (ignore)').replace(/\w+=/g, '').replaceAll(',', ' + ') : o.value), o.result].filter(Boolean).join(': ');
    const all = p.asked || !value || options.some((o) => o.value === value) ? options : [{value}, ...options];
    const onchange = (e) => {
      if (name === 'columns') {
        choose(name, [...pairs(), e.target.value].join(','));
        return;
      }
      questions.forget(name); // The new value replaces any earlier answer.
      choose(name, e.target.value);
    };
    const selected = p.asked ? null : value;
    const choices = name === 'encoding' ? encodingGroups(all, selected) : all.map((o) => el('option', {value: o.value, selected: o.value === selected}, said(o)));
    return el('select', {name, onchange}, p.asked ? el('option', {value: '', disabled: true, selected: true}, 'Select…') : null, ...choices);
  };
  const part = (p) => el(p.parameter === 'skip' ? 'div.field' : 'label.field', {}, el('span', {}, PARTS[p.parameter]), control(p),
    el(p.asked ? 'small.bad' : 'small.note', {}, p.parameter === 'time_zone' && !chosen.time_zone ? 'Your browser’s time zone' : p.reason));
  const columns = (r) => el('div.scroll', {tabIndex: 0, role: 'group', ariaLabel: 'Column mapping'}, el('table.columns', {}, el('tbody', {},
    el('tr', {}, ...r.columns.map((c, i) => el('th', {scope: 'col'}, c.heading || `Column ${i + 1}`))),
    el('tr', {}, ...r.columns.map((c) => el('td.note', {}, c.example ?? ''))),
    el('tr', {}, ...r.columns.map((c, i) => el('td', {}, el('select', {name: `column${i}`, ariaLabel: `Field for ${c.heading || `column ${i + 1}`}`, onchange: (e) => point(r, i, e.target.value)},
      ...Object.entries({...FIELDS, [c.field ?? '']: FIELDS[c.field ?? ''] ?? c.field}).map(([value, name]) => el('option', {value, selected: value === (c.field ?? '')}, name)))))))));

  return {
    element, questions,
    setMappings: (mappings) => choose('columns', mappings),
    parameters: () => ({time_zone: Intl.DateTimeFormat().resolvedOptions().timeZone, ...Object.fromEntries(Object.entries(chosen).filter(([, v]) => v))}),
    reset() { questions.reset(); [chosen, form, kept, element.open] = [{}, '', false, false]; },

    // recall takes what was chosen for such a file before, once, and tells whether there is something.
    recall(r) {
      if (form || !r?.columns) return false;
      form = formOf(r);
      chosen = layoutOf(JSON.parse(localStorage.getItem(form)) ?? {}); // An earlier release has saved other answers too.
      const now = Object.fromEntries((r.parts ?? []).map((p) => [p.parameter, p]));
      if (!now.encoding?.asked) delete chosen.encoding; // the file is UTF-8
      for (const name of ['decimal', 'dates']) if (now[name] && !now[name].asked) delete chosen[name];
      if (!now.sheet?.options.some((o) => o.value === chosen.sheet)) delete chosen.sheet;
      kept = Object.keys(chosen).length > 0;
      return kept;
    },
    keep() { localStorage.setItem(form, JSON.stringify(layoutOf(chosen))); },

    // storeQuestion returns the question that replaces the error of a file with locations, or null.
    storeQuestion: (problem) => storeQuestion(problem, chosen.columns ?? ''),

    show(r, open) {
      questions.show(r?.parts ?? []);
      element.hidden = !r?.parts && !r?.columns;
      if (element.hidden) return;
      const focus = element.contains(document.activeElement) && document.activeElement.name;
      const parts = (r.parts ?? []).filter((p) => !isQuestion(p) && (p.parameter !== 'columns' || p.options));
      const asked = (r.parts ?? []).some((p) => p.asked && !isQuestion(p));
      summary.replaceChildren(el('b', {}, asked ? 'File settings (input needed)' : kept ? 'File settings (saved from your last import)' : 'File settings'), ` ${describeMappings(r.columns)}`);
      element.open ||= asked || open || kept;
      body.replaceChildren(...[r.columns && columns(r), el('div.parts', {}, ...parts.map(part)),
        kept && el('button', {onclick() { localStorage.removeItem(form); questions.reset(); [chosen, kept] = [{}, false]; changed(); }}, 'Reset saved settings')].filter(Boolean));
      if (focus) body.querySelector(`[name=${focus}]`)?.focus();
    },
  };
}
