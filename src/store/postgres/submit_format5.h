/*
 * The SQL function `submit` as format 5 was released. Never edit this text: the store only hashes it.
 *
 * The schema's fingerprint covers it, and a program that finds another fingerprint rebuilds the schema its own way.
 * If the current function were hashed instead, every older program that opened the store would reinstall this one.
 * The header can go when the format changes.
 */
#ifndef STORE_POSTGRES_SUBMIT_FORMAT5_H
#define STORE_POSTGRES_SUBMIT_FORMAT5_H

#define OLD_RAISE(text, code) "RAISE EXCEPTION " text " USING ERRCODE='" code "';\n"
#define OLD_REJECT(text) OLD_RAISE(text, "invalid_parameter_value")

static const char postgres_submit_format5[] =
    "CREATE OR REPLACE FUNCTION @schema.submit(kind text,payload text DEFAULT NULL,"
    "lane text DEFAULT 'default',delay interval DEFAULT NULL,priority int4 DEFAULT 0,"
    "key text DEFAULT NULL,tags jsonb DEFAULT NULL,policy jsonb DEFAULT NULL,"
    "namespace text DEFAULT 'default') RETURNS text LANGUAGE plpgsql SECURITY DEFINER "
    "SET search_path=pg_catalog,pg_temp AS $submit$\n"
    "#variable_conflict use_variable\n"
    "DECLARE\n"
    "  at int8:=floor(extract(epoch FROM clock_timestamp())*1000);\n"
    "  partitions int4;\n  place int4;\n  id uuid;\n  odd text;\n"
    "BEGIN\n"
    "  IF kind IS NULL OR octet_length(kind) NOT BETWEEN 1 AND 256 THEN\n"
    "    " OLD_REJECT("'kind: 1 to 256 bytes, got %',coalesce(octet_length(kind),0)")
    "  ELSIF lane IS NULL OR lane!~'^[ -~]{1,64}$' THEN\n"
    "    " OLD_REJECT("'lane: 1 to 64 printable ASCII characters, got %',"
                  "quote_nullable(left(lane,99))")
    "  ELSIF octet_length(namespace)>256 THEN\n"
    "    " OLD_REJECT("'namespace: at most 256 bytes, got %',octet_length(namespace)")
    "  ELSIF octet_length(payload)>1048576 THEN\n"
    "    " OLD_REJECT("'payload: at most 1048576 bytes, got %; keep it in a table of yours "
                      "and hand in its key',octet_length(payload)")
    "  ELSIF jsonb_typeof(policy)<>'object' THEN\n"
    "    " OLD_REJECT("'policy: must be a JSON object, not %',jsonb_typeof(policy)")
    "  ELSIF jsonb_typeof(tags)<>'object' THEN\n"
    "    " OLD_REJECT("'tags: must be a JSON object, not %',jsonb_typeof(tags)")
    "  END IF;\n"
    "  SELECT t.key INTO odd FROM jsonb_each(tags) t "
    "WHERE jsonb_typeof(t.value) IN ('null','array','object') LIMIT 1;\n"
    "  IF FOUND THEN\n"
    "    " OLD_REJECT("'tags: the value of % must be a text or a number',quote_literal(odd)")
    "  END IF;\n"
    "  SELECT jsonb_object_agg(t.key,t.value) INTO tags FROM jsonb_each_text(tags) t;\n"
    "  IF NOT pg_try_advisory_xact_lock_shared(@engine) THEN\n"
    "    " OLD_RAISE("'the store is being moved, saved or restored; try again when that has ended'",
                 "object_in_use")
    "  ELSIF EXISTS (SELECT 1 FROM @schema.setting s WHERE s.name LIKE 'move.%') THEN\n"
    "    " OLD_RAISE("'the store has moved, or is not whole; `ff doctor` on it says more'",
                 "object_not_in_prerequisite_state")
    "  END IF;\n"
    "  IF key IS NULL THEN\n"
    "    id:=gen_random_uuid();\n"
    "    id:=encode(set_byte(overlay(uuid_send(id) PLACING substring(int8send(at) FROM 3) FROM 1 "
    "FOR 6),6,get_byte(uuid_send(id),6)&15|112),'hex')::uuid;\n"
    "  ELSE\n"
    "    id:=md5(jsonb_build_array(namespace,lane,kind,key)::text)::uuid;\n"
    "  END IF;\n"
    "  SELECT s.value::int4 INTO STRICT partitions FROM @schema.setting s "
    "WHERE s.name='num_flow_partitions';\n"
    "  place:=(get_byte(uuid_send(id),14)*256+get_byte(uuid_send(id),15))%partitions;\n"
    "  odd:=jsonb_strip_nulls(jsonb_build_object('namespace',namespace,'lane_id',lane,"
    "'execution_kind',kind,'priority',priority,'tags',tags,'policy',policy::text,"
    "'delay_until',at+floor(extract(epoch FROM delay)*1000)::int8))::text;\n"
    "  INSERT INTO @schema.submission (partition,execution_id,version,submitted_at,arguments,"
    "payload,due_at) VALUES (place,id,1,at,odd,convert_to(payload,'UTF8'),at) "
    "ON CONFLICT DO NOTHING;\n"
    "  IF NOT FOUND THEN\n"
    "    UPDATE @schema.submission s SET version=s.version+1,submitted_at=at,arguments=odd,"
    "payload=convert_to(submit.payload,'UTF8'),due_at=at,refused_at=NULL,"
    "problem=NULL WHERE s.partition=place AND s.execution_id=id AND s.due_at IS NULL;\n"
    "  END IF;\n"
    "  PERFORM pg_notify('@listen','0 submitted');\n"
    "  RETURN '{fp:'||place||'}:'||id;\n"
    "END $submit$;\n"
    "REVOKE EXECUTE ON FUNCTION @schema.submit(text,text,text,interval,int4,text,jsonb,jsonb,text) "
    "FROM PUBLIC;\n";

#endif
