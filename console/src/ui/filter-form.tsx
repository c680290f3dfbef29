// Text fields that filter a list on the server. Their values are in the page's URL.
import { link, navigate, route } from '../lib/route';

/** `fields` maps the names in the URL to labels. A new filter starts at the first page, so it removes `cursor`. */
export function FilterForm({ fields, cursor = 'after' }: { fields: Record<string, string>; cursor?: string }) {
  const { page, subject, query } = route.value;
  const apply = (event: SubmitEvent) => {
    event.preventDefault();
    const form = new FormData(event.currentTarget as HTMLFormElement);
    const values = Object.keys(fields).map((name) => [name, (form.get(name) as string).trim()] as const);
    navigate(link(page, subject, { ...Object.fromEntries([...query, ...values]), [cursor]: undefined }));
  };
  return (
    <form class="filter-form" key={`${query}`} onSubmit={apply}>
      {Object.entries(fields).map(([name, label]) => (
        <input type="search" name={name} aria-label={label} placeholder={label} defaultValue={query.get(name) ?? ''} />
      ))}
      <button>Filter</button>
    </form>
  );
}
