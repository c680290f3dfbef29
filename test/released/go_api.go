// Prints the exported API of the Go packages below a folder, one declaration or struct field on each line.
// A compatible change only adds lines. Parameter names are omitted, and an interface is one line, because a new
// method breaks its implementations.
package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"log"
	"os"
	"path/filepath"
	"strings"
)

func main() {
	err := filepath.WalkDir(os.Args[1], func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.Name() == "internal" || entry.Name() == "examples" {
			return fs.SkipDir
		}
		if !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return nil
		}
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, 0)
		if err == nil {
			ast.FileExports(file)
			ast.Inspect(file, removeParameterNames)
			ast.Inspect(file, func(node ast.Node) bool { return printDeclaration(file.Name.Name, node) })
		}
		return err
	})
	if err != nil {
		log.Fatal(err)
	}
}

func removeParameterNames(node ast.Node) bool {
	if function, ok := node.(*ast.FuncType); ok {
		function.Params, function.Results = unnamed(function.Params), unnamed(function.Results)
	}
	return true
}

func unnamed(fields *ast.FieldList) *ast.FieldList {
	result := &ast.FieldList{}
	if fields != nil {
		for _, field := range fields.List {
			for range max(1, len(field.Names)) {
				result.List = append(result.List, &ast.Field{Type: field.Type})
			}
		}
	}
	return result
}

func typesOf(fields *ast.FieldList) (names []string) {
	for _, field := range unnamed(fields).List {
		names = append(names, types.ExprString(field.Type))
	}
	return names
}

// printDeclaration returns true if the node is not a declaration but may contain some.
func printDeclaration(pkg string, node ast.Node) bool {
	switch node := node.(type) {
	case *ast.FuncDecl:
		if receiver := typesOf(node.Recv); receiver == nil || ast.IsExported(strings.TrimPrefix(receiver[0], "*")) {
			fmt.Println(pkg, receiver, node.Name, typesOf(node.Type.TypeParams), types.ExprString(node.Type))
		}
	case *ast.ValueSpec:
		for _, name := range node.Names {
			fmt.Println(pkg, name)
			if node.Type != nil {
				fmt.Println(pkg, name, types.ExprString(node.Type))
			}
		}
	case *ast.TypeSpec:
		printType(fmt.Sprint(pkg, " ", node.Name, typesOf(node.TypeParams)), node.Type)
	default:
		return true
	}
	return false
}

func printType(name string, definition ast.Expr) {
	structure, ok := definition.(*ast.StructType)
	if !ok {
		fmt.Println(name, types.ExprString(definition))
		return
	}
	fmt.Println(name, "struct")
	for _, field := range structure.Fields.List {
		if field.Names == nil {
			fmt.Println(name, "embeds", types.ExprString(field.Type))
		}
		for _, fieldName := range field.Names {
			fmt.Println(name, fieldName, types.ExprString(field.Type))
		}
	}
}
