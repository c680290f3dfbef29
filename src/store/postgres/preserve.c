/*
 * Preserving grants, ownership and dependent views across an upgrade: see preserve.h.
 */
#include "store/postgres/preserve.h"

const char postgres_preserve_begin_sql[] =
    "SELECT set_config('flowfabric.schema',n.oid::text,true),set_config('flowfabric.existing',"
    "ARRAY(SELECT c.oid FROM pg_class c WHERE c.relnamespace=n.oid)::text,true),"
    "set_config('flowfabric.functions',"
    "ARRAY(SELECT p.oid FROM pg_proc p WHERE p.pronamespace=n.oid)::text,true) "
    "FROM pg_namespace n WHERE n.nspname=$1";

static const char declarations[] =
    "  home regnamespace:=current_setting('flowfabric.schema')::oid;\n"
    "  existing oid[]:=current_setting('flowfabric.existing')::oid[];\n"
    "  owner regrole:=(SELECT relowner FROM pg_class WHERE relnamespace=home AND relname='meta');\n"
    "  item record;\n  shared record;\n  models oid[];\n"
    "BEGIN\n";

/* The old view takes the definition of the new one, so its grants and dependents stay. PostgreSQL allows that if the
 * old columns come first. If one is gone or has another type, the old view has to be dropped. */
static const char replace_views[] =
    "  FOR item IN SELECT o.oid::regclass AS old_view,n.oid::regclass AS new_view,n.relname "
    "FROM pg_class o JOIN pg_class n ON o.relname='" POSTGRES_OLD_VIEW
    "'||n.relname "
    "WHERE o.relnamespace=home AND n.relnamespace=home AND o.relkind='v' LOOP\n"
    "    BEGIN\n"
    "      EXECUTE format('CREATE OR REPLACE VIEW %s AS SELECT %s FROM (%s) v',item.old_view,"
    "(SELECT string_agg(quote_ident(n.attname),',' ORDER BY o.attnum,n.attnum) "
    "FROM pg_attribute n LEFT JOIN pg_attribute o ON o.attrelid=item.old_view AND "
    "o.attname=n.attname WHERE n.attrelid=item.new_view),"
    "rtrim(pg_get_viewdef(item.new_view),';'));\n"
    "      EXECUTE format('DROP VIEW %s',item.new_view);\n"
    "      EXECUTE format('ALTER VIEW %s RENAME TO %I',item.old_view,item.relname);\n"
    "    EXCEPTION WHEN invalid_table_definition THEN\n"
    "      EXECUTE format('DROP VIEW %s',item.old_view);\n"
    "    END;\n"
    "  END LOOP;\n";

/* A new table gets the privileges that a role has on all the existing tables, and likewise a new view or sequence.
 * A privilege on only some of them does not spread. The owner matters if a superuser runs the upgrade. */
static const char adopt_relations[] =
    "  FOR item IN SELECT oid::regclass AS name,relkind,relowner FROM pg_class "
    "WHERE relnamespace=home AND relkind IN ('r','v','c','S') AND oid<>ALL(existing) AND "
    "xmin=pg_current_xact_id()::xid LOOP\n"
    "    models:=ARRAY(SELECT oid FROM pg_class WHERE oid=ANY(existing) AND relkind=item.relkind "
    "AND relname IN (SELECT CASE relkind WHEN 'v' THEN 'v_'||t WHEN 'S' THEN t||'_id' ELSE t END "
    "FROM unnest(tables) t));\n"
    "    FOR shared IN SELECT a.grantee,a.privilege_type FROM pg_class c,aclexplode(c.relacl) a "
    "WHERE c.oid=ANY(models) AND a.grantee<>owner GROUP BY 1,2 "
    "HAVING count(DISTINCT c.oid)=cardinality(models) LOOP\n"
    "      EXECUTE format('GRANT %s ON %s TO %s',shared.privilege_type,item.name,"
    "CASE shared.grantee WHEN 0 THEN 'PUBLIC' ELSE shared.grantee::regrole::text END);\n"
    "    END LOOP;\n"
    "    IF item.relowner<>owner AND has_schema_privilege(owner,home,'CREATE') THEN\n"
    "      EXECUTE format('ALTER %s %s OWNER TO %s',"
    "CASE item.relkind WHEN 'c' THEN 'TYPE' ELSE 'TABLE' END,item.name,owner);\n"
    "    END IF;\n"
    "  END LOOP;\n";

/* Every engine calls event_horizon, so a new function gets the same grants, unless it runs with its owner's
 * privileges. The owner matters because only that role can replace the function in the next upgrade. */
static const char adopt_functions[] =
    "  FOR item IN SELECT oid::regprocedure AS name,proowner FROM pg_proc "
    "WHERE pronamespace=home AND NOT prosecdef AND xmin=pg_current_xact_id()::xid AND "
    "oid<>ALL(current_setting('flowfabric.functions')::oid[]) LOOP\n"
    "    FOR shared IN SELECT a.grantee FROM pg_proc p,"
    "aclexplode(coalesce(p.proacl,acldefault('f',p.proowner))) a "
    "WHERE p.pronamespace=home AND p.proname='event_horizon' LOOP\n"
    "      EXECUTE format('GRANT EXECUTE ON FUNCTION %s TO %s',item.name,"
    "CASE shared.grantee WHEN 0 THEN 'PUBLIC' ELSE shared.grantee::regrole::text END);\n"
    "    END LOOP;\n"
    "    IF item.proowner<>owner AND has_schema_privilege(owner,home,'CREATE') THEN\n"
    "      EXECUTE format('ALTER FUNCTION %s OWNER TO %s',item.name,owner);\n"
    "    END IF;\n"
    "  END LOOP;\n";

void postgres_preserve_finish_sql(struct buffer *out) {
  buffer_append_c(out, "DO $preserve$\nDECLARE\n  tables text[]:='{");
  for (unsigned kind = 0; kind < RECORD_KIND_COUNT; kind++)
    buffer_printf(out, "%s%s", kind ? "," : "", record_infos[kind].name);
  buffer_append_c(out, "}';\n");
  buffer_append_c(out, declarations);
  buffer_append_c(out, replace_views);
  buffer_append_c(out, adopt_relations);
  buffer_append_c(out, adopt_functions);
  buffer_append_c(out, "END $preserve$;\n");
}
